version: 2
updates:
  - package-ecosystem: npm
    directory: /
    schedule:
      interval: weekly
    cooldown:
      default-days: 7
    groups:
      # Read packages/libp2p/README.md before you merge this group: it has the patched libraries.
      libp2p:
        patterns: [libp2p, '@libp2p/*', '@chainsafe/libp2p-*']
      others:
        update-types: [minor, patch]
    ignore:
      # Change the major version of Node.js by hand, together with the workflow and the Containerfile.
      - dependency-name: node
        update-types: ['version-update:semver-major']
      - dependency-name: '@types/node'
        update-types: ['version-update:semver-major']

  - package-ecosystem: npm
    directories: ['/scripts/*']
    schedule:
      interval: monthly
    groups:
      tools:
        patterns: ['*']
    ignore:
      # TypeDoc does not work with TypeScript 7.
      - dependency-name: typescript
        update-types: ['version-update:semver-major']

  - package-ecosystem: github-actions
    directory: /
    schedule:
      interval: monthly

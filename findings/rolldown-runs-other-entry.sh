#!/bin/sh
# rolldown 1.6.0
#
# Two programs share a module that only re-exports. One imports it statically. The other imports it dynamically, and takes another export.
# In the bundle, the second program also runs the first one. The build prints no warning. Pinset's build fails if a chunk imports the IPFS node.
#
# Output seen:
#   sources: command
#   bundle: server command
set -eu
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
echo '{ "type": "module" }' >package.json
npm install --silent --no-audit --no-fund --prefix . rolldown@1.6.0
echo 'export const a = () => "server"' >a.js
echo 'export const b = () => "command"' >b.js
echo 'export { a } from "./a.js"; export { b } from "./b.js"' >library.js
echo 'import { a } from "./library.js"; console.log(a())' >server.js
echo 'const { b } = await import("./library.js"); console.log(b())' >command.js
node_modules/.bin/rolldown server.js command.js --dir bundle >/dev/null
{
  echo sources: $(node command.js)
  echo bundle: $(node bundle/command.js)
} | tee output
printf 'sources: command\nbundle: server command\n' | diff - output

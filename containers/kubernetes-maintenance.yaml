# A pod with the volume of pinset-0, for commands that need a stopped peer. README.md explains how to use it.
apiVersion: v1
kind: Pod
metadata:
  name: pinset-maintenance
spec:
  automountServiceAccountToken: false
  enableServiceLinks: false
  terminationGracePeriodSeconds: 5
  securityContext:
    runAsNonRoot: true
    runAsUser: 1000
    runAsGroup: 1000
    fsGroup: 1000
    fsGroupChangePolicy: OnRootMismatch
    seccompProfile:
      type: RuntimeDefault
  containers:
    - name: pinset
      # Write the same name as in kubernetes.yaml.
      image: pinset
      command: [sleep, infinity]
      env:
        - name: PINSET_NAME
          value: pinset-0
      securityContext:
        allowPrivilegeEscalation: false
        capabilities:
          drop: [ALL]
      volumeMounts:
        - name: data
          mountPath: /data
  volumes:
    - name: data
      persistentVolumeClaim:
        claimName: data-pinset-0

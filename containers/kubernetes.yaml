# Three peers on Kubernetes. README.md explains how to use this file, and how far it was checked.

# Gives each pod a DNS name, such as pinset-0.pinset.
apiVersion: v1
kind: Service
metadata:
  name: pinset
spec:
  clusterIP: None
  # A peer becomes ready only after it has found the others. So the names must exist before that.
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: pinset
  ports:
    - name: cluster
      port: 9096
---
# The HTTP API and the web page, on the peers that can serve. They need no quorum for this.
apiVersion: v1
kind: Service
metadata:
  name: pinset-api
spec:
  selector:
    app.kubernetes.io/name: pinset
  ports:
    - name: api
      port: 9094
    # Published sites, public pins and links, for an Ingress.
    - name: gateway
      port: 9098
---
# The guard counts as a pod of this budget. So Kubernetes evicts no peer while the guard is not ready.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: pinset
spec:
  maxUnavailable: 1
  selector:
    matchExpressions:
      - key: app.kubernetes.io/name
        operator: In
        values: [pinset, pinset-guard]
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: pinset
spec:
  serviceName: pinset
  replicas: 3
  # By default, Kubernetes starts the second pod when the first one is ready. But one peer alone never becomes ready.
  podManagementPolicy: Parallel
  # A rolling update ignores the guard. It would go on after a pod that cannot reach the others, and end the quorum.
  # So after a change, evict the pods. This command waits for the guard; run it for one node after the other:
  #   kubectl drain NODE --pod-selector app.kubernetes.io/name=pinset && kubectl uncordon NODE
  # If a node has several peers, uncordon it as soon as the first one is evicted.
  updateStrategy:
    type: OnDelete
  selector:
    matchLabels:
      app.kubernetes.io/name: pinset
  template:
    metadata:
      labels:
        app.kubernetes.io/name: pinset
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 60
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        runAsGroup: 1000
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: pinset
      containers:
        - name: pinset
          # Build the image from containers/Containerfile, push it to your registry, and write its name here and in the guard.
          image: pinset
          command: [pinset, start]
          env:
            # Further replicas join through these peers. List them too, so that their data also prevents a second cluster.
            - name: PINSET_PEERS
              value: pinset-0.pinset,pinset-1.pinset,pinset-2.pinset
            - name: PINSET_SECRET
              valueFrom:
                secretKeyRef:
                  name: pinset
                  key: secret
            - name: PINSET_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: PINSET_CLUSTER_ANNOUNCE
              value: /dns/$(PINSET_NAME).pinset/tcp/9096
            - name: PINSET_API_LISTEN
              value: 0.0.0.0:9094
            - name: PINSET_API_GATEWAY
              value: 0.0.0.0:9098
            # Links begin with this URL. If you have an Ingress, write its address here.
            - name: PINSET_API_LINK_URL
              value: http://pinset-api:9098
          ports:
            - name: api
              containerPort: 9094
            - name: cluster
              containerPort: 9096
            - name: gateway
              containerPort: 9098
          startupProbe:
            httpGet:
              path: /health
              port: api
            periodSeconds: 5
            failureThreshold: 120
          livenessProbe:
            httpGet:
              path: /health
              port: api
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet:
              path: /serving
              port: api
            # The guard needs up to 15 seconds to notice an eviction. Until then, the new pod must not count.
            initialDelaySeconds: 20
            periodSeconds: 5
            timeoutSeconds: 3
          resources:
            requests:
              cpu: 250m
              memory: 1Gi
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop: [ALL]
          volumeMounts:
            - name: data
              mountPath: /data
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: 20Gi
---
# A pod has only one readiness, and the peers need theirs for the traffic. So this pod is ready while any one peer may
# go with its volume. Keep it at one replica.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: pinset-guard
spec:
  replicas: 1
  # During an update, a second ready guard would allow a second eviction.
  strategy:
    rollingUpdate:
      maxSurge: 0
      maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: pinset-guard
  template:
    metadata:
      labels:
        app.kubernetes.io/name: pinset-guard
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 5
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        runAsGroup: 1000
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: guard
          image: pinset
          command: [sleep, infinity]
          readinessProbe:
            exec:
              command:
                - node
                - --eval
                - "fetch('http://pinset-api:9094/may-go?any=true').then(({ ok }) => process.exit(ok ? 0 : 1))"
            periodSeconds: 5
            timeoutSeconds: 10
            failureThreshold: 1
          resources:
            requests:
              cpu: 50m
              memory: 64Mi
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop: [ALL]

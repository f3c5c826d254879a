apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: rrmq
  labels: { app.kubernetes.io/name: rrmq }
spec:
  replicas: 3
  serviceName: rrmq-peers
  # No node is ready without a majority. To use OrderedReady, change the readiness probe to /readyz?for=ordered.
  podManagementPolicy: Parallel
  selector:
    matchLabels: { app.kubernetes.io/name: rrmq }
  template:
    metadata:
      labels: { app.kubernetes.io/name: rrmq }
    spec:
      automountServiceAccountToken: false
      # Otherwise the `rrmq` Service would inject RRMQ_PORT and other variables that look like node settings.
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      affinity:
        podAntiAffinity:
          # Preferred rather than required, so that the pods can run on a single-machine cluster.
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: { app.kubernetes.io/name: rrmq }
            - weight: 50
              podAffinityTerm:
                topologyKey: topology.kubernetes.io/zone
                labelSelector:
                  matchLabels: { app.kubernetes.io/name: rrmq }
      containers:
        - name: rrmq
          image: rrmq
          ports:
            - { name: http, containerPort: 7001 }
            - { name: peers, containerPort: 7101 }
          env:
            - name: POD
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            - name: NAMESPACE
              valueFrom: { fieldRef: { fieldPath: metadata.namespace } }
            - name: DOMAIN
              value: rrmq-peers.$(NAMESPACE).svc
            # The initial members. Leave this list unchanged when you scale, because additional pods join automatically.
            # After the first start, also set RRMQ_JOIN_ONLY to 'true'. See docs/operate/kubernetes.md.
            - name: RRMQ_PEERS
              value: rrmq-0.$(DOMAIN),rrmq-1.$(DOMAIN),rrmq-2.$(DOMAIN)
            - name: RRMQ_ADVERTISE
              value: $(POD).$(DOMAIN)
            - name: RRMQ_HOST_NAMES
              value: rrmq,rrmq.$(NAMESPACE),rrmq.$(NAMESPACE).svc
            # Members other than the first three are removed after being unreachable for this long.
            - name: RRMQ_DROP_AFTER_MS
              value: '60000'
            - name: RRMQ_CLUSTER_SECRET_FILE
              value: /run/secrets/rrmq/cluster.secret
            - name: RRMQ_ADMIN_TOKEN_FILE
              value: /run/secrets/rrmq/admin.token
          # A joining node may not respond for up to 60 s, and reading a large log takes time.
          startupProbe:
            httpGet: { path: /livez, port: http }
            periodSeconds: 1
            timeoutSeconds: 3
            failureThreshold: 300
          # Liveness ignores other nodes, because restarting this one cannot restore a majority.
          livenessProbe:
            httpGet: { path: /livez, port: http }
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          # A rolling update continues once this node has caught up. The threshold is long enough to outlast an election.
          readinessProbe:
            httpGet: { path: '/readyz?for=rollout', port: http }
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 3
          lifecycle:
            # Gives Services time to stop routing to this pod. The node then exits within 4 s of SIGTERM.
            preStop:
              sleep: { seconds: 5 }
          resources:
            # No CPU limit, because a throttled leader misses heartbeats.
            requests: { cpu: 500m, memory: 512Mi }
            limits: { memory: 2Gi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: secrets, mountPath: /run/secrets/rrmq, readOnly: true }
      volumes:
        - name: secrets
          # 288 is octal 0440, which makes the files readable by fsGroup.
          secret: { secretName: rrmq, defaultMode: 288 }
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        # Use ReadWriteOncePod for a new cluster if your storage class has a CSI driver. This field is immutable.
        accessModes: [ReadWriteOnce]
        resources:
          requests: { storage: 10Gi }

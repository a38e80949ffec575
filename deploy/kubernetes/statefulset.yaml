apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: shoal
  labels:
    app.kubernetes.io/name: shoal
spec:
  serviceName: shoal-cluster
  replicas: 3
  # Pods start in parallel, because a pod cannot become ready without a peer.
  podManagementPolicy: Parallel
  # Time for clients to settle, and for replicas of streams to catch up, before the next server is replaced.
  minReadySeconds: 10
  selector:
    matchLabels:
      app.kubernetes.io/name: shoal
  template:
    metadata:
      labels:
        app.kubernetes.io/name: shoal
      annotations:
        prometheus.io/scrape: "true"
        prometheus.io/port: "8222"
        prometheus.io/path: /metrics
    spec:
      automountServiceAccountToken: false
      # Must exceed the lame duck duration (2 minutes), which begins with preStop.
      terminationGracePeriodSeconds: 150
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: shoal
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: shoal
          image: shoal
          args:
            - --name=$(POD_NAME)
            - --http_port=8222
            - --cluster=nats://0.0.0.0:6222
            - --cluster_pass_file=/etc/shoal/password
            - --cluster_name=shoal
            - --join=shoal-cluster
            - --jetstream
            - --lame_duck_duration=2m
            - --pending_budget=256MB
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            # Stays below the memory limit, so that Go collects garbage before the kernel kills the process.
            - name: GOMEMLIMIT
              value: 900MiB
          ports:
            - name: nats
              containerPort: 4222
            - name: cluster
              containerPort: 6222
            - name: gossip
              containerPort: 6222
              protocol: UDP
            - name: monitoring
              containerPort: 8222
          # Passes once the server knows the subscriptions of its peers. This probe and the next ignore streams, because
          # a server with a slow or failed disk still delivers ordinary messages.
          startupProbe:
            httpGet:
              path: /healthz?js-server-only=true
              port: monitoring
            periodSeconds: 2
            failureThreshold: 60
          # Fails while the server is a lame duck, is draining, or has lost all peers.
          readinessProbe:
            httpGet:
              path: /healthz?js-server-only=true&min-peers=1
              port: monitoring
            periodSeconds: 5
            failureThreshold: 2
          # Checks only that the server responds. Without this parameter /healthz fails while a server leaves, and
          # Kubernetes would kill it.
          livenessProbe:
            httpGet:
              path: /healthz?js-enabled-only=true
              port: monitoring
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 3
          lifecycle:
            preStop:
              exec:
                # Starts lame duck mode and returns. In that mode the server ignores the TERM that follows.
                command: ["/shoal", "leave"]
          resources:
            requests:
              cpu: 500m
              memory: 512Mi
            limits:
              memory: 1Gi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: ["ALL"]
          volumeMounts:
            # Holds the streams.
            - name: data
              mountPath: /data
            # Holds the admin socket, which preStop and kubectl exec use.
            - name: run
              mountPath: /run
            - name: password
              mountPath: /etc/shoal
              readOnly: true
      volumes:
        - name: run
          emptyDir:
            medium: Memory
        - name: password
          secret:
            secretName: shoal-cluster
            defaultMode: 0440
            items:
              - key: token
                path: password
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: ["ReadWriteOnce"]
        resources:
          requests:
            storage: 10Gi

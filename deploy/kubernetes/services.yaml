# Clients connect to nats://shoal.shoal.svc:4222, which selects only ready servers.
apiVersion: v1
kind: Service
metadata:
  name: shoal
  labels:
    app.kubernetes.io/name: shoal
spec:
  selector:
    app.kubernetes.io/name: shoal
  ports:
    - name: nats
      port: 4222
      targetPort: nats
---
# Servers find each other under this name. It includes servers that are not ready, because a server becomes ready only
# after it has found its peers.
apiVersion: v1
kind: Service
metadata:
  name: shoal-cluster
  labels:
    app.kubernetes.io/name: shoal
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: shoal
  ports:
    - name: cluster
      port: 6222
      targetPort: cluster
    - name: gossip
      protocol: UDP
      port: 6222
      targetPort: gossip
    - name: monitoring
      port: 8222
      targetPort: monitoring

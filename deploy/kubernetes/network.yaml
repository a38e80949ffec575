# Any pod can reach the client port, and only servers can reach the cluster port. Monitoring has no password, so only
# namespaces with the label below can reach it. Probes are always allowed.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: shoal
  labels:
    app.kubernetes.io/name: shoal
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: shoal
  policyTypes: ["Ingress"]
  ingress:
    - ports:
        - port: nats
    - from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: shoal
      ports:
        - port: cluster
        - port: gossip
          protocol: UDP
    - from:
        - namespaceSelector:
            matchLabels:
              shoal.monitoring: "true"
      ports:
        - port: monitoring

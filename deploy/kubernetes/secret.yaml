# The cluster password. Kubernetes fills a Secret of this type once, with a long signed token. The token is useless as a
# Kubernetes login, because the service account has no permissions.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: shoal-cluster
  labels:
    app.kubernetes.io/name: shoal
automountServiceAccountToken: false
---
apiVersion: v1
kind: Secret
metadata:
  name: shoal-cluster
  labels:
    app.kubernetes.io/name: shoal
  annotations:
    kubernetes.io/service-account.name: shoal-cluster
type: kubernetes.io/service-account-token

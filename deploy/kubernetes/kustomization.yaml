# kubectl apply -k deploy/kubernetes
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: shoal
resources:
  - namespace.yaml
  - secret.yaml
  - services.yaml
  - statefulset.yaml
  - disruption.yaml
  - network.yaml
# Set this to the location of the image built from deploy/docker.
images:
  - name: shoal
    newName: shoal
    newTag: 0.1.0

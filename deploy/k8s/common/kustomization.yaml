# Settings that all overlays share: a label, and the images to run.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
labels:
  - pairs: {app.kubernetes.io/part-of: likewise}
images:
  - {name: cockroachdb/cockroach, newTag: v25.4.17}
  - {name: likewise, newName: registry.example.com/likewise, newTag: "1"}

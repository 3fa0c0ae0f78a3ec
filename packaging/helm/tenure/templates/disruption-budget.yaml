apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "tenure.name" . }}
  {{- include "tenure.metadata" (dict "root" .) | nindent 2 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      {{- include "tenure.selector" . | nindent 6 }}

{{- if .Values.serviceMonitor.enabled }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ include "tenure.name" . }}
  {{- include "tenure.metadata" (dict "root" . "labels" .Values.serviceMonitor.labels) | nindent 2 }}
spec:
  jobLabel: app.kubernetes.io/name
  selector:
    matchLabels:
      {{- include "tenure.selector" . | nindent 6 }}
  endpoints:
    - port: monitors # only the headless Service has it, so each member is scraped once
{{- end }}

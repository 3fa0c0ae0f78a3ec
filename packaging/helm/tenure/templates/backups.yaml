{{- /*
The volume that the members share for their backups. It is no claim template, because an upgrade
can't add one. Its label differs, so that a command that deletes the members' volumes spares it.
*/}}
{{- $backup := .Values.backup | default dict }}
{{- if and $backup.perMember $backup.existingClaim }}
{{- fail "backup.existingClaim names one volume for all members. Leave it out, or set backup.perMember=false" }}
{{- end }}
{{- if and $backup.enabled (not $backup.perMember) (not $backup.existingClaim) }}
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: {{ include "tenure.backupClaim" . }}
  {{- include "tenure.metadata" (dict "root" .
        "labels" (dict "app.kubernetes.io/name" "tenure-backups")
        "annotations" (dict "helm.sh/resource-policy" "keep" "argocd.argoproj.io/sync-options" "Prune=false")) | nindent 2 }}
spec:
  {{- include "tenure.claim" (dict "global" .Values.global "accessMode" "ReadWriteMany"
        "size" ($backup.size | default "32Gi") "className" $backup.className) | nindent 2 }}
{{- end }}

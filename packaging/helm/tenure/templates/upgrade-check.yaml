{{- /*
An upgrade does not begin while a member is down: Kubernetes would restart the next one all the same.
A rollback runs no such hook, nor does the upgrade that corrects a failed install.

The Job runs before the release changes, so it sees the ConfigMap NAME-running of the present
release. That is missing after maintenance, and at the first sync of Argo CD, which runs this hook
then, too. No member runs in these cases, and the Job only prints its version.
*/}}
{{- $name := include "tenure.name" . }}
{{- if not .Values.maintenance }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-running
  {{- include "tenure.metadata" (dict "root" .) | nindent 2 }}
data:
  OPTION: --endpoints=https://{{ include "tenure.clientHost" . }}:2379
{{- if not (or .Values.skipUpgradeCheck (include "tenure.installHasFailed" .)) }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-upgrade-check
  {{- include "tenure.metadata" (dict "root" . "annotations" (dict
        "helm.sh/hook" "pre-upgrade"
        "helm.sh/hook-weight" "-1"
        "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded")) | nindent 2 }}
data:
  OPTION: --version
---
{{- $args := list "members" "check" (include "tenure.members" .) "--within=10s" "$(OPTION)" }}
{{- $default := dict "configMapRef" (dict "name" (print $name "-upgrade-check")) }}
{{- $running := dict "configMapRef" (dict "name" (print $name "-running") "optional" true) }}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-upgrade-check
  {{- include "tenure.metadata" (dict "root" . "annotations" (dict
        "helm.sh/hook" "pre-upgrade"
        "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded"
        "helm.sh/hook-output-log-policy" "hook-failed")) | nindent 2 }}
spec:
  {{- include "tenure.job" (dict "root" . "args" $args "envFrom" (list $default $running)) | nindent 2 }}
{{- end }}
{{- end }}

{{- /*
A release founds (bootstraps) a cluster at most once.

1. Each pod has the list of all pods. So they found a cluster only if all their volumes are empty,
   and a pod with an empty volume finds any other that has data. This also covers an install on the
   volumes of a former release.
2. When the members are up, a hook creates the ConfigMap NAME-founded. A container that starts from
   then on only joins, even if all volumes are lost. Maintenance creates it without waiting, so a
   restore that has failed is not followed by an empty store.
3. Helm does not delete what hooks have created, so a last hook replaces the ConfigMap and deletes it.

Nothing relies on .Release.IsInstall. Without a cluster, lookup finds nothing, and step 2 is repeated.
*/}}
{{- $name := include "tenure.name" . }}
{{- if not (lookup "v1" "ConfigMap" .Release.Namespace (print $name "-founded")) }}
{{- if not .Values.maintenance }}
{{- $endpoints := printf "--endpoints=https://%s:2379" (include "tenure.clientHost" .) }}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-await-members
  {{- include "tenure.metadata" (dict "root" . "annotations" (dict
        "helm.sh/hook" "post-install,post-upgrade"
        "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded")) | nindent 2 }}
spec:
  {{- include "tenure.job" (dict "root" . "args" (list "members" "check" "--within=10m" $endpoints)) | nindent 2 }}
{{- end }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-founded
  {{- include "tenure.metadata" (dict "root" . "annotations" (dict
        "helm.sh/hook" "post-install,post-upgrade"
        "helm.sh/hook-weight" "1")) | nindent 2 }}
data:
  state: existing
{{- end }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-founded
  {{- include "tenure.metadata" (dict "root" . "annotations" (dict
        "helm.sh/hook" "post-delete"
        "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded")) | nindent 2 }}

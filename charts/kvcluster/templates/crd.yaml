{{- if .Values.crd.install }}
{{- $files := dict "kvclusters" "files/crd.yaml" "kvaccesses" "files/crd-kvaccess.yaml" }}
{{- $files = merge $files (dict "kvbackups" "files/crd-kvbackup.yaml" "kvbackupschedules" "files/crd-kvbackupschedule.yaml") }}
{{- range $name, $file := $files }}
{{- /* Includes the file as text, because parsing it could change how numbers in the schema are written. */}}
{{- $crd := $.Files.Get $file }}
{{- $head := printf "metadata:\n  name: %s.kvcluster.dev\n" $name }}
{{- if not (contains $head $crd) }}
{{- fail (printf "%s is not the custom resource definition of %s" $file $name) }}
{{- end }}
{{- $metadata := dict "annotations" (dict "helm.sh/resource-policy" "keep") "labels" (include "kvcluster.labels" $ | fromYaml) }}
---
{{ $crd | replace $head (printf "%s%s\n" $head (toYaml $metadata | indent 2)) }}
{{- end }}
{{- end }}

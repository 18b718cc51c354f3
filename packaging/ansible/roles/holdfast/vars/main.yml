---
holdfast_state_dir: /var/lib/holdfast
holdfast_cli: >-
  {{ ['holdfast', '--json', '--cluster', holdfast_cluster]
     + (['--url', holdfast_url] if holdfast_url else [])
     + (['--token-file', holdfast_token_file] if holdfast_token_file else []) }}
holdfast_status: "{{ holdfast_status_result.stdout | from_json }}"
holdfast_cluster_exists: "{{ holdfast_status_result.rc == 0 }}"
holdfast_document_text: "{{ holdfast_document if holdfast_document is string else holdfast_document | to_nice_json(sort_keys=false) }}"

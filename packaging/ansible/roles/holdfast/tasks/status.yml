---
- name: Share each host's names with the play
  ansible.builtin.set_fact:
    holdfast_member:
      host: "{{ inventory_hostname }}"
      node: "{{ holdfast_node }}"
      cluster: "{{ holdfast_cluster }}"

- name: Check the names of the cluster and its nodes
  ansible.builtin.assert:
    that:
      - holdfast_cluster | length > 0
      - holdfast_members | map(attribute='cluster') | unique | length == 1
      - holdfast_members | map(attribute='node') | unique | length == holdfast_members | length
    fail_msg: All hosts of a play need the same holdfast_cluster, and each its own holdfast_node.
    quiet: true
  vars:
    holdfast_members: "{{ ansible_play_batch | map('extract', hostvars, 'holdfast_member') | list }}"

- name: Query the coordinator # noqa: run-once[task]
  ansible.builtin.command:
    argv: "{{ holdfast_cli + ['status'] }}"
  delegate_to: "{{ holdfast_admin_host }}"
  become: "{{ holdfast_admin_become }}"
  run_once: true
  check_mode: false
  register: holdfast_status_result
  changed_when: false
  failed_when:
    - holdfast_status_result.rc != 0
    - (holdfast_status_result.stdout | default('{}', true) | from_json).error.code | default('') != 'cluster-unknown'

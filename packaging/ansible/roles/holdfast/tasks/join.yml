---
- name: Probe whether the node has left a cluster
  ansible.builtin.stat:
    path: "{{ holdfast_state_dir }}/node.json.left"
  register: holdfast_left
  when: not holdfast_identity.stat.exists

- name: Refuse to undo holdfast leave
  ansible.builtin.fail:
    msg: This machine has left a cluster, and may still run its resources. Run holdfast join on it, or remove it from the play.
  when: holdfast_left.stat.exists | default(false)

- name: Create the cluster # noqa: run-once[task]
  ansible.builtin.command:
    argv: "{{ holdfast_cli + ['cluster', 'create', holdfast_cluster, '--if-not-exists'] }}"
  delegate_to: "{{ holdfast_admin_host }}"
  vars:
    ansible_become: "{{ holdfast_delegated_become }}"
  run_once: true
  register: holdfast_create_result
  changed_when: holdfast_create_result.rc == 0 and (holdfast_create_result.stdout | from_json).changed
  when: not holdfast_cluster_exists and not ansible_check_mode

- name: Decide whether the node has to join
  ansible.builtin.set_fact:
    holdfast_must_join: >-
      {{ not holdfast_identity.stat.exists
         or not holdfast_status.nodes[holdfast_node].joined | default(false)
         or holdfast_status.nodes[holdfast_node].state == 'removed' }}
  changed_when: ansible_check_mode and holdfast_must_join

- name: Join with a one-time token
  when: holdfast_must_join and not ansible_check_mode
  block:
    - name: Create the join token
      ansible.builtin.command:
        argv: >-
          {{ holdfast_cli + ['node', 'token', 'create', '--node', holdfast_node]
             + (['--join-url', holdfast_join_url] if holdfast_join_url else []) }}
      delegate_to: "{{ holdfast_admin_host }}"
      vars:
        ansible_become: "{{ holdfast_delegated_become }}"
      register: holdfast_token_result
      changed_when: true
      no_log: true

    - name: Run holdfast join
      ansible.builtin.command:
        argv: "{{ ['holdfast', '--json', 'join', '-'] + holdfast_join_options }}"
        stdin: "{{ (holdfast_token_result.stdout | from_json).joinToken }}"
      register: holdfast_join_result
      changed_when: holdfast_join_result.rc == 0 and (holdfast_join_result.stdout | from_json).changed
      no_log: true
  rescue:
    # no_log hides the error. Standard error never contains the token.
    - name: Report why the join failed
      ansible.builtin.fail:
        msg: "{{ ansible_failed_result.stderr | default(ansible_failed_result.msg, true) }}"

- name: Start and enable the agent
  ansible.builtin.systemd:
    name: holdfast.service
    state: started
    enabled: true
  when: not (ansible_check_mode and holdfast_must_join)

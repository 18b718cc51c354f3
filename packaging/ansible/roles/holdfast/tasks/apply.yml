---
- name: Apply the document, or plan it in check mode # noqa: run-once[task]
  ansible.builtin.command:
    argv: "{{ holdfast_cli + (holdfast_check_args if ansible_check_mode else holdfast_apply_args) + ['-'] }}"
    stdin: "{{ holdfast_document_text }}"
    stdin_add_newline: false
  vars:
    ansible_become: "{{ holdfast_delegated_become }}"
    holdfast_apply_args: "{{ ['apply', '--wait', holdfast_apply_wait] + (['--yes'] if holdfast_apply_interrupt | bool else []) }}"
    # Check mode has not written new policies, so the preflight may fail although the real run would pass it.
    holdfast_new_policies: "{{ ansible_play_hosts | map('extract', hostvars, 'holdfast_policy_result') | select('changed') | list }}"
    holdfast_plan_args: "{{ ['plan'] + (['--accept-risk=may-not-start'] if holdfast_new_policies else []) }}"
    holdfast_check_args: "{{ holdfast_plan_args if holdfast_cluster_exists else ['validate'] }}"
  delegate_to: "{{ holdfast_admin_host }}"
  run_once: true
  check_mode: false
  register: holdfast_apply_result
  changed_when: (holdfast_apply_result.stdout | default('{}', true) | from_json).changed | default(holdfast_apply_result.rc == 0)
  failed_when: false
  # Resource parameters may be passwords.
  no_log: true

- name: Report the result without the document's text # noqa: run-once[task]
  run_once: true
  vars:
    holdfast_applied: "{{ holdfast_apply_result.stdout | default('{}', true) | from_json }}"
  block:
    - name: Report why the document failed
      ansible.builtin.fail:
        msg:
          error: "{{ holdfast_applied.error.message | default(holdfast_apply_result.msg) }}"
          next: "{{ holdfast_applied.error.next | default('') | replace('holdfast apply - --yes', 'set holdfast_apply_interrupt') }}"
          errors: "{{ holdfast_applied.error.errors | default([]) }}"
          groups: "{{ holdfast_applied.groups | default({}) }}"
      when: holdfast_apply_result.rc | default(1) != 0

    - name: Report the effects on the groups
      ansible.builtin.debug:
        msg:
          effects: "{{ holdfast_applied.effects | rejectattr('effect', 'eq', 'unchanged') | list }}"
          diff: "{{ holdfast_applied.diff.splitlines() if ansible_diff_mode else 'shown with --diff' }}"
      when: holdfast_applied.changed | default(false)

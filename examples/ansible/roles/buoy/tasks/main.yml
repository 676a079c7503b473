- name: Install buoy, or upgrade it
  ansible.builtin.apt:
    deb: "{{ buoy_deb }}"

- name: Install the secret and the token
  ansible.builtin.copy:
    content: "{{ item.content }}\n"
    dest: /etc/buoy/{{ item.name }}
    owner: buoy                 # the daemon's user, which the package creates
    group: root
    mode: "0600"
  loop:
    - {name: secret, content: "{{ buoy_secret }}"}
    - {name: do-token, content: "{{ buoy_token }}"}
  no_log: true
  notify: Reload buoy

- name: Read the present configuration, whose timing must stay
  ansible.builtin.slurp:
    src: /etc/buoy/buoy.yaml
  register: buoy_present
  failed_when: false            # Without the file, the node has no configuration yet.

- name: Configure buoy
  ansible.builtin.template:
    src: buoy.yaml.j2
    dest: /etc/buoy/buoy.yaml
    # A new file is closed to other users. An existing one, such as that of the package, keeps its owner and mode.
    owner: "{{ omit if buoy_present.content is defined else 'root' }}"
    group: "{{ omit if buoy_present.content is defined else 'buoy' }}"
    mode: "{{ omit if buoy_present.content is defined else '0640' }}"
    validate: buoy check %s
  notify: Reload buoy

- name: Apply the configuration
  ansible.builtin.meta: flush_handlers

# The next node may stop only when this one has the newest entries, so setup waits for that. It also adds what
# haproxy.cfg lacks or, if a tool writes that file, fails and prints the lines.
- name: Start buoy, and wait until this node is back in the cluster
  ansible.builtin.command: buoy setup --yes
  changed_when: false

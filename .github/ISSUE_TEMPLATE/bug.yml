name: Bug report
description: buoy does something wrong, or a message or the manual is unclear.
body:
  - type: markdown
    attributes:
      value: >-
        If this is a vulnerability, please follow SECURITY.md instead.
        buoy prints no secrets, but its output has your addresses and host names. Replace what must not be public.
  - type: textarea
    id: what
    attributes:
      label: What happened?
      description: What did you do, what did you expect, and what did buoy do? Did clients notice it?
    validations:
      required: true
  - type: textarea
    id: doctor
    attributes:
      label: Output of `sudo buoy doctor`
      description: Run it on the machine that has the problem. It changes nothing. If you cannot run it, say why.
      render: text
    validations:
      required: true
  - type: textarea
    id: status
    attributes:
      label: Output of `sudo buoy status` and `sudo buoy history`
      render: text
  - type: textarea
    id: log
    attributes:
      label: The log around that time
      description: For example, the output of `sudo journalctl -u buoy --since -1h`.
      render: text
  - type: input
    id: versions
    attributes:
      label: Versions
      description: The output of `buoy version`, and your load balancer, operating system and cloud.
    validations:
      required: true

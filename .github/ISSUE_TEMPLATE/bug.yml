name: Something is wrong
description: A message lost, a living peer called dead, an error that makes no sense
labels: [bug]
body:
  - type: markdown
    attributes:
      value: |
        Can somebody use it to attack a network? Then please report it in private, as [SECURITY.md](../blob/main/SECURITY.md) says.
        [Troubleshooting](../blob/main/docs/operate/troubleshooting.md) explains common messages.
  - type: textarea
    id: what
    attributes:
      label: What happened, and what did you expect?
    validations: { required: true }
  - type: textarea
    id: repeat
    attributes:
      label: How can we repeat it?
      description: A short program or commands are best. For a broken promise in the simulator, the command that it printed.
    validations: { required: true }
  - type: textarea
    id: log
    attributes:
      label: What did the peers and seeds print?
      description: Leave secrets out. Addresses may be changed.
      render: text
  - type: input
    id: versions
    attributes:
      label: Versions
      description: Of Hearsay, of Node.js, Bun or Deno, and of the system
      placeholder: hearsay 3.0.0, Node.js 26.15, Debian 12
    validations: { required: true }

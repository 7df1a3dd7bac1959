# SPDX-License-Identifier: Apache-2.0
name: Bug
description: Firn does something other than what the manual says.
labels: [bug]
body:
  - type: markdown
    attributes:
      value: |
        Do not describe a vulnerability here: SECURITY.md says how to report one.
        If data is damaged or missing, copy the directory before you try to repair it.
  - type: textarea
    id: problem
    attributes:
      label: What happened, and what did you expect?
    validations:
      required: true
  - type: textarea
    id: steps
    attributes:
      label: Steps
      description: The commands, a small program, or a failing test's seed.
    validations:
      required: true
  - type: input
    id: version
    attributes:
      label: Version
      description: The output of `firn version`, or the version of the package. Name both if the client and the server differ.
    validations:
      required: true
  - type: dropdown
    id: where
    attributes:
      label: Where is the data?
      options:
        - In a directory
        - On a server or cluster, through Firn's API
        - On a server or cluster, through etcd's API
        - Elsewhere, or the problem concerns the build or the manual
    validations:
      required: true
  - type: textarea
    id: setup
    attributes:
      label: Setup
      description: The system, the client's language, and any proxy or balancer. Remove passwords and keys from URLs and settings.
  - type: textarea
    id: output
    attributes:
      label: Error, log and status
      description: The whole error and the log around it. For a cluster, add the output of `firn status`.
      render: text

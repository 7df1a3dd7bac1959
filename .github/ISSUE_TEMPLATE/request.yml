# SPDX-License-Identifier: Apache-2.0
name: Request
description: You want to do something that Firn does not support, or does too slowly.
labels: [enhancement]
body:
  - type: textarea
    id: task
    attributes:
      label: What do you want to do?
      description: Describe the task, with the size of the data and the load. docs/known-limits.md lists what Firn leaves out.
    validations:
      required: true
  - type: textarea
    id: today
    attributes:
      label: How do you do it today?
      description: With Firn or another product. For a matter of speed, add your figures, the machine and the output of `firn version`.

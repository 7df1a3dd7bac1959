# SPDX-License-Identifier: Apache-2.0
# `firn du` and `firn top` against real servers, clients, users and directories.
firn_python_test(usage.commands quick PYTEST usage_test.py)

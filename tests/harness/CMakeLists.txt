# SPDX-License-Identifier: Apache-2.0
firn_python_test(harness.waiting quick PYTEST waiting_test.py)
firn_python_test(harness.thread_failures quick PYTEST thread_failures_test.py)
firn_python_test(harness.ports quick PYTEST ports_test.py)

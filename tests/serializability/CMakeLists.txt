# SPDX-License-Identifier: Apache-2.0
firn_python_test(serializability.checker go PYTEST checker_test.py)

# SPDX-License-Identifier: Apache-2.0
firn_python_test(skips quick PYTEST skips_test.py)

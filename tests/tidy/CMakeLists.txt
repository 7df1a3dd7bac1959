# SPDX-License-Identifier: Apache-2.0
firn_python_test(tidy.rules quick PYTEST tidy_test.py)
firn_python_test(tidy.alone quick PYTEST alone_test.py)
firn_python_test(tidy.clang_tidy quick PYTEST clang_tidy_test.py)

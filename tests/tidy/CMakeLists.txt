# SPDX-License-Identifier: Apache-2.0
firn_python_test(tidy.rules full PYTEST tidy_test.py)
firn_python_test(tidy.alone full PYTEST alone_test.py)
firn_python_test(tidy.clang_tidy full PYTEST clang_tidy_test.py)

# SPDX-License-Identifier: Apache-2.0
firn_python_test(tidy.rules full PYTEST tidy_test.py)
firn_python_test(tidy.alone full PYTEST alone_test.py)
firn_python_test(tidy.clang_tidy full PYTEST clang_tidy_test.py)
if(FIRN_SERVER)  # Only that build has all parts.
  firn_python_test(tidy.symbols full PYTEST symbols_test.py ENVIRONMENT FIRN_BUILD=${PROJECT_BINARY_DIR})
endif()

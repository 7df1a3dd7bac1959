# SPDX-License-Identifier: Apache-2.0
# Follows the hints in messages and the examples in --help, and checks that no advice is left out.
firn_python_test(advice.complete quick PYTEST complete_test.py warnings_test.py)
firn_python_test(advice.followed processes PYTEST examples_test.py hints_test.py load_hints_test.py)

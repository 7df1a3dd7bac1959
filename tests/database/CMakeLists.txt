# SPDX-License-Identifier: Apache-2.0
# DatabaseService on real processes.
firn_python_test(database.calls quick PYTEST calls_test.py)
firn_python_test(database.changes processes PYTEST changes_test.py)
firn_python_test(database.limits processes PYTEST limits_test.py)
firn_python_test(database.manual processes PYTEST manual_test.py)
firn_python_test(database.members processes PYTEST members_test.py)
firn_python_test(database.users processes PYTEST users_test.py)

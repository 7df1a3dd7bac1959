# SPDX-License-Identifier: Apache-2.0
# The Go client's own tests, and go-datastore's suite.
firn_python_test(go.client go PYTEST client_test.py -s)
firn_python_test(go.datastore go PYTEST datastore_test.py -s -k race)
firn_python_test(go.datastore.combinations outside PYTEST datastore_test.py -s -k "not race")

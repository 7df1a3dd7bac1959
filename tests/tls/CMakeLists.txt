# SPDX-License-Identifier: Apache-2.0
# Firn's verdicts on certificates against those of Go's crypto/x509.
firn_python_test(tls.like_go go PYTEST like_go_test.py
  ENVIRONMENT FIRN_TLS_JUDGE=$<TARGET_FILE:tls_judge>)

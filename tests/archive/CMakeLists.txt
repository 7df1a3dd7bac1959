# SPDX-License-Identifier: Apache-2.0
# Object stores and archives on real S3 servers.
firn_python_test(archive.conformance outside PYTEST conformance_test.py
  ENVIRONMENT FIRN_S3_TEST=$<TARGET_FILE:s3_test>)
firn_python_test(archive.python outside PYTEST python_test.py ENVIRONMENT ${FIRN_HOST_ENVIRONMENT})

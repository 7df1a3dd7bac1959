# SPDX-License-Identifier: Apache-2.0
find_package(OpenSSL REQUIRED)
firn_part(tls
  SOURCES certificates.cc
  USES raft base LINKS OpenSSL::SSL OpenSSL::Crypto)
if(FIRN_TESTS)
  firn_test(tls_test SOURCES certificates_test.cc certified_signature_test.cc LINKS firn_tls)
endif()

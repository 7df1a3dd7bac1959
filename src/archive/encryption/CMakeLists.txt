# SPDX-License-Identifier: Apache-2.0
# firn/encryption.h. It is no part of libfirn: cmake/S3.cmake puts it into libfirn_s3.
firn_part(encryption
  SOURCES chunks.cc cipher.cc encrypted_store.cc encrypted_stream.cc key.cc key_objects.cc key_ring.cc
    openssl_exit.cc
  USES stores env base
  LINKS ${FIRN_CRYPTO})
# Buckets use it too. As an object of its own, it does not bring the ciphers into their programs.
set_source_files_properties(openssl_exit.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
if(NOT FIRN_CRYPTO)
  set_source_files_properties(cipher.cc openssl_exit.cc
    PROPERTIES COMPILE_DEFINITIONS FIRN_WITHOUT_OPENSSL)
endif()
firn_disable_lto(firn_encryption)  # The installed static library must hold machine code.
if(FIRN_TESTS)
  firn_test(encryption_test
    SOURCES encrypted_store_test.cc encrypted_stream_test.cc key_test.cc
    LINKS firn_encryption firn_stores_testing
    CONCURRENT *Concurrent*)
endif()

# SPDX-License-Identifier: Apache-2.0
# firn/s3.h. It is no part of libfirn: cmake/S3.cmake makes a library of it.
firn_part(s3
  SOURCES answers.cc bucket_client.cc bucket_store.cc command_output.cc credential_cache.cc
    credential_source.cc http_client.cc profile.cc settings.cc store_url.cc text.cc upload.cc xml.cc
  USES encryption stores env base
  LINKS PkgConfig::curl PkgConfig::expat)
target_link_libraries(firn_s3 PRIVATE nlohmann_json::nlohmann_json)
# The installed static library must hold machine code, and this one gains nothing from LTO.
firn_disable_lto(firn_s3)
if(FIRN_TESTS)
  find_package(OpenSSL REQUIRED)
  firn_test(s3_test
    SOURCES bucket_store_test.cc conformance_test.cc credentials_test.cc settings_test.cc
      http_server_testing.cc mock_s3_testing.cc
    LINKS firn_s3 OpenSSL::SSL
    EXTENDED BucketConformance.ListsMoreThanAPage
    CONCURRENT *Concurrent*)
endif()

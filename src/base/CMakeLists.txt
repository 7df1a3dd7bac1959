# SPDX-License-Identifier: Apache-2.0
firn_part(base
  SOURCES backoff.cc clock.cc crc.cc duration.cc elapsed_time.cc epoch.cc event_count.cc fork.cc
    hash.cc mutex.cc page.cc page_advice.cc platform.cc printable.cc random.cc result.cc
    striped_counters.cc write_id.cc write_outcome.cc
    text/ascii.cc text/base64.cc text/byte_size.cc text/hex.cc text/percent.cc text/timestamp.cc
    text/url_secrets.cc
  LINKS PkgConfig::xxhash Threads::Threads $<$<PLATFORM_ID:Darwin>:iconv>)
target_compile_definitions(firn_base PRIVATE $<$<BOOL:${FIRN_PORTABLE}>:FIRN_PORTABLE>)
if(FIRN_TESTS)
  firn_test(base_test
    SOURCES backoff_test.cc coding_test.cc crc_test.cc duration_test.cc
      elapsed_time_test.cc epoch_test.cc key_head_test.cc
      loser_tree_test.cc random_test.cc result_test.cc striped_counters_test.cc text/text_test.cc
      text/url_secrets_test.cc write_id_test.cc
    LINKS firn_base
    CONCURRENT *)
endif()

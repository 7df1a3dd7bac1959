# SPDX-License-Identifier: Apache-2.0
# What a node reports about itself: metrics, health checks and the live page.
find_package(nlohmann_json REQUIRED)
firn_part(status
  SOURCES activity_tracker.cc condition_log.cc health_diagnosis.cc latency_diagnosis.cc
    metrics_page.cc metrics_text.cc node_pages.cc node_report.cc status_page.cc
  USES access member http rpc peer net tls replica member_archive env base
  LINKS nlohmann_json::nlohmann_json)
firn_literal(node_page.html firn_status)
if(FIRN_TESTS)
  firn_test(status_test
    SOURCES activity_tracker_test.cc health_diagnosis_test.cc latency_diagnosis_test.cc
      metrics_page_test.cc metrics_text_test.cc node_pages_test.cc status_page_test.cc
    LINKS firn_status
    CONCURRENT *)
endif()

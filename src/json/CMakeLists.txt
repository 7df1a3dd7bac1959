# SPDX-License-Identifier: Apache-2.0
# Writes and reads JSON. The library behind it is slow to compile, so no header includes it.
find_package(nlohmann_json REQUIRED)
firn_part(json SOURCES json_value.cc json_view.cc USES base LINKS nlohmann_json::nlohmann_json)
if(FIRN_TESTS)
  firn_test(json_test SOURCES json_test.cc LINKS firn_json)
endif()

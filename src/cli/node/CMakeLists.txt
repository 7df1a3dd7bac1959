# SPDX-License-Identifier: Apache-2.0
find_package(nlohmann_json REQUIRED)
firn_part(node
  SOURCES data_directory.cc handlers.cc json_message.cc line_splitter.cc node.cc plain_log.cc
    reply.cc reply_code.cc request.cc stdio_loop.cc
  USES db db_tree version env base
  LINKS nlohmann_json::nlohmann_json)
if(FIRN_TESTS)
  firn_test(node_test
    SOURCES data_directory_test.cc handlers_test.cc json_message_test.cc line_splitter_test.cc
      node_golden_test.cc node_test.cc plain_log_test.cc reply_test.cc stdio_loop_test.cc
    LINKS firn_node
    SLOW JsonMessage.Survives*)
endif()

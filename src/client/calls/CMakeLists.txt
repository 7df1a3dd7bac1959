# SPDX-License-Identifier: Apache-2.0
# Retries, sessions and the choice of a node, without generated code. client_test has the tests.
firn_part(client_calls
  SOURCES endpoint_text.cc endpoints.cc error_detail.cc exchange_response.cc failure.cc fence.cc
    known_address.cc last_error.cc metadata.cc next_step.cc retry_attempts.cc retry_call.cc
    retry_loop.cc retry_policy.cc retry_routes.cc retry_writes.cc sessions.cc tokens.cc
    unknown_writes.cc wire_cause.cc
  USES base)
target_include_directories(firn_client_calls SYSTEM PRIVATE ${PROTOZERO_INCLUDE_DIR})

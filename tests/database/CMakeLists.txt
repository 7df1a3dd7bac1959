# SPDX-License-Identifier: Apache-2.0
# DatabaseService on real processes.
firn_python_test(database.add processes PYTEST add_test.py ENVIRONMENT ${FIRN_HOST_ENVIRONMENT})
firn_python_test(database.balancer outside PYTEST balancer_test.py
  ENVIRONMENT ${FIRN_HOST_ENVIRONMENT} FIRN_CPP_AGENT=$<TARGET_FILE:cpp_agent>)
firn_python_test(database.calls quick PYTEST calls_test.py)
firn_python_test(database.causes processes PYTEST causes_test.py
  ENVIRONMENT ${FIRN_HOST_ENVIRONMENT})
firn_python_test(database.changes processes PYTEST changes_test.py)
firn_python_test(database.connection processes PYTEST connection_test.py
  ENVIRONMENT ${FIRN_HOST_ENVIRONMENT})
firn_python_test(database.exchange processes PYTEST exchange_test.py)
firn_python_test(database.follow processes PYTEST follow_test.py)
firn_python_test(database.identity processes PYTEST identity_test.py
  ENVIRONMENT ${FIRN_HOST_ENVIRONMENT})
firn_python_test(database.keyspace_url processes PYTEST keyspace_url_test.py
  ENVIRONMENT ${FIRN_HOST_ENVIRONMENT})
firn_python_test(database.large_batch processes PYTEST large_batch_test.py
  ENVIRONMENT ${FIRN_HOST_ENVIRONMENT} FIRN_SANITIZE=${FIRN_SANITIZE})
firn_python_test(database.limits processes PYTEST limits_test.py)
firn_python_test(database.loops processes PYTEST loops_test.py)
firn_python_test(database.manual processes PYTEST manual_test.py)
firn_python_test(database.members processes PYTEST members_test.py)
foreach(file mirror mirror_upkeep)
  firn_python_test(database.${file} processes PYTEST ${file}_test.py
    ENVIRONMENT FIRN_CPP_AGENT=$<TARGET_FILE:cpp_agent> FIRN_SANITIZE=${FIRN_SANITIZE})
endforeach()
firn_python_test(database.recent_changes processes PYTEST recent_changes_test.py)
firn_python_test(database.relay processes PYTEST relay_test.py)
firn_python_test(database.unknown_outcome processes PYTEST unknown_outcome_test.py
  ENVIRONMENT ${FIRN_HOST_ENVIRONMENT})
firn_python_test(database.users processes PYTEST users_test.py)
firn_python_test(database.watch processes PYTEST watch_test.py
  ENVIRONMENT ${FIRN_HOST_ENVIRONMENT})

# The engine's model, through the library's client.
add_executable(model_client model/main.cc)
add_executable(async_model_client model/async_main.cc)
foreach(client IN ITEMS model_client async_model_client)
  target_include_directories(${client} PRIVATE ${PROJECT_SOURCE_DIR}/src ${PROJECT_SOURCE_DIR}/tests)
  target_link_libraries(${client} PRIVATE firn_build_flags firn::client)
  firn_cold_code(${client})
endforeach()
firn_python_test(database.model processes PYTEST model_test.py
  ENVIRONMENT FIRN_MODEL_CLIENT=$<TARGET_FILE:model_client>
    FIRN_ASYNC_MODEL_CLIENT=$<TARGET_FILE:async_model_client>)

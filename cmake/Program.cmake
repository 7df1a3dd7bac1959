# SPDX-License-Identifier: Apache-2.0
# The program of ./dev run: soon built, and nearly as fast as the release. Small parts in which a
# request or a load spends its time are optimised fully. Those that start the server or run a command take
# long to optimise and serve no request. The rest keeps the preset's level.

set(request_parts memtable net rpc etcd usage service transfer)
set(startup_parts_without_rpc server_config cli_common cli_etcd import)
set(startup_parts precompiled_rpc proto client cluster server cli_store undo commands cli
  ${startup_parts_without_rpc})
set(other_parts base env format wal sstable stores ${FIRN_DB_PARTS} archive tls http raft
  json replica_types replica_log replica_state replica_node replica_snapshot backup replica peer
  cluster_member member access page status firn_api etcd_api node messages etcd_messages)

foreach(part IN LISTS request_parts)
  target_compile_options(firn_${part} PRIVATE -O2)
endforeach()
foreach(part IN LISTS request_parts startup_parts_without_rpc)
  # GCC 12 crashes on headers that were precompiled at another level.
  set_target_properties(firn_${part} PROPERTIES DISABLE_PRECOMPILE_HEADERS ON)
endforeach()
foreach(part IN LISTS startup_parts)
  target_compile_options(firn_${part} PRIVATE -O0)
endforeach()
foreach(part IN LISTS request_parts other_parts)
  firn_link_first(${part})
  # In the program, the fully optimised copies of inline functions come first.
  target_link_options(firn_cli PRIVATE "$<FILTER:$<TARGET_OBJECTS:firn_${part}>,INCLUDE,[.]o$>")
endforeach()
if(TARGET firn_env_testing)
  firn_link_first(env_testing)
endif()

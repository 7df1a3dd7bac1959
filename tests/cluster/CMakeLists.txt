# SPDX-License-Identifier: Apache-2.0
# Clusters of real processes, driven by the Python client.
function(firn_cluster_test name file label)
  firn_python_test(cluster.${name} ${label} PYTEST ${file}_test.py ${ARGN} ENVIRONMENT
    FIRN_HISTORY_CHECK=$<TARGET_FILE:history_check> FIRN_RELEASES=${PROJECT_BINARY_DIR}/releases)
endfunction()

set(agent ENVIRONMENT FIRN_CPP_AGENT=$<TARGET_FILE:cpp_agent>)

firn_cluster_test(archive archive quick)
firn_cluster_test(failover failover quick)
firn_cluster_test(specification.1 specification slow --nodes 1)
firn_cluster_test(specification.5 specification slow --nodes 5)
foreach(file command_line survival)
  foreach(nodes 1 5)
    firn_cluster_test(${file}.${nodes} ${file} extended --nodes ${nodes})
  endforeach()
endforeach()
foreach(file archive_fault archive_limit archive_restore backup bad_link full_disk history_check
    larger_than_disks lost_object random_faults range_delete recover return undo write_health)
  firn_cluster_test(${file} ${file} extended)
endforeach()
firn_cluster_test(archive_rewind archive_rewind processes)
firn_cluster_test(encryption encryption processes)
firn_cluster_test(identity identity processes)
firn_python_test(cluster.journal processes PYTEST journal_test.py
  ENVIRONMENT ${FIRN_HOST_ENVIRONMENT})
firn_cluster_test(leader_lease leader_lease processes)
firn_cluster_test(mirror mirror processes ${agent})
firn_cluster_test(partition partition processes)
firn_cluster_test(problems problems extended)
firn_cluster_test(repair repair processes)
firn_cluster_test(serializability serializability processes)
firn_cluster_test(transaction transaction processes)
firn_python_test(cluster.clock processes PYTEST clock_test.py ENVIRONMENT ${FIRN_HOST_ENVIRONMENT})
firn_python_test(cluster.undo_lifetimes processes PYTEST undo_lifetimes_test.py
  ENVIRONMENT ${FIRN_HOST_ENVIRONMENT})
firn_cluster_test(upgrade upgrade extended -k "not an_older_cluster")
set_tests_properties(cluster.upgrade PROPERTIES COST 3)  # It builds that release.
firn_cluster_test(keyspace_commands keyspace_commands processes)
firn_cluster_test(upgrade.older upgrade outside -k an_older_cluster)  # It builds 0.5.0.
firn_cluster_test(mirror.timed mirror timed ${agent})
firn_cluster_test(random_faults.timed random_faults timed)
firn_cluster_test(serializability.timed serializability timed)
if(FIRN_NODE)
  firn_python_test(cluster.nodejs processes PYTEST nodejs_test.py ENVIRONMENT
    FIRN_NODE_PACKAGE=${FIRN_NODE_PACKAGE} FIRN_PRELOAD=${FIRN_SANITIZER_RUNTIME})
endif()

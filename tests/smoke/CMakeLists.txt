# SPDX-License-Identifier: Apache-2.0
# End-to-end tests of the program, with real processes, signals and files. One CTest test per file.
foreach(name cli lifecycle open serve tls)
  firn_python_test(smoke.${name} quick SCRIPT ${name}_test.py)
endforeach()
foreach(name bench_cluster demo hostile_input joining kill monitoring stream)
  firn_python_test(smoke.${name} extended SCRIPT ${name}_test.py)
endforeach()
firn_python_test(smoke.sample_conversation quick SCRIPT sample_conversation.py $<TARGET_FILE:firn_cli>)
firn_python_test(smoke.bench_cluster.rows quick SCRIPT bench_cluster_test.py -k every_row)
firn_python_test(smoke.kill.timed timed SCRIPT kill_test.py)
firn_python_test(smoke.browser outside SCRIPT browser_test.py)

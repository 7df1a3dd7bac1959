# SPDX-License-Identifier: Apache-2.0
add_subdirectory(support)
add_subdirectory(tls)
add_subdirectory(peer)
add_subdirectory(http)
add_subdirectory(rpc)
add_subdirectory(etcd)
add_subdirectory(startup)

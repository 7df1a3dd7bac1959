# SPDX-License-Identifier: Apache-2.0
# A simulated object store. Production code must not link it.
firn_part(stores_testing SOURCES faulty_object_store.cc USES stores base)

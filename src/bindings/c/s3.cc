// SPDX-License-Identifier: Apache-2.0
//
// The function of firn/c.h that is in libfirn_s3.
#include "firn/s3.h"

#include "bindings/c/handles.h"

firn_error* firn_open_store(const char* url, firn_store** store) {
  return firn::c::Give(firn::OpenObjectStore(url), store, firn::c::StoreOf);
}

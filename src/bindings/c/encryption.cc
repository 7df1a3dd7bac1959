// SPDX-License-Identifier: Apache-2.0
//
// The functions of firn/c.h for encryption. They are in libfirn_s3, in an object file of their own,
// so that a program without them links statically without OpenSSL.
#include "firn/encryption.h"

#include "bindings/c/handles.h"

firn_error* firn_read_archive_key(const char* path, firn_value** key) {
  return firn::c::Give(firn::ReadArchiveKey(path == nullptr ? "" : path), key, firn::c::ValueOf);
}

firn_error* firn_open_encrypted_store(const firn_store* store, const char* key, size_t key_size,
                                      firn_store** encrypted) {
  return firn::c::Give(firn::OpenEncryptedStore(store->store, firn::c::View(key, key_size)),
                       encrypted, firn::c::StoreOf);
}

// NOLINTNEXTLINE(readability-function-size): C passes bytes as two parameters.
firn_error* firn_rotate_archive_key(const firn_store* store, const char* old_key,
                                    size_t old_key_size, const char* new_key, size_t new_key_size,
                                    int keep_old_key) {
  return firn::c::ErrorOf(firn::RotateArchiveKey(
      store->store, firn::c::View(old_key, old_key_size), firn::c::View(new_key, new_key_size),
      keep_old_key != 0 ? firn::OldKey::kKeep : firn::OldKey::kRevoke));
}

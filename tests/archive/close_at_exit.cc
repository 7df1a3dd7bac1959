// SPDX-License-Identifier: Apache-2.0
//
// close_at_exit DIRECTORY ARCHIVE [KEY_FILE]: writes a key, and leaves the close to the destructor
// of a global. With USE_OPENSSL_FIRST set, a later global uses OpenSSL before main.
#include <cstdlib>
#include <optional>

#include "archive/encryption/cipher.h"
#include "firn/archive.h"
#include "firn/encryption.h"
#include "firn/open_options.h"
#include "firn/s3.h"

namespace {

std::optional<firn::Database> database;
[[maybe_unused]] const bool has_used_openssl =
    std::getenv("USE_OPENSSL_FIRST") != nullptr && firn::encryption::SecureRandom(1).has_value();

}  // namespace

int main(int count, char** arguments) {
  auto store = firn::OpenObjectStore(arguments[2]).value();
  if (count > 3) {
    store = firn::OpenEncryptedStore(store, firn::ReadArchiveKey(arguments[3]).value()).value();
  }
  database = firn::OpenOptions().SetArchiveStore(store).Open(arguments[1]).value();
  database->SyncArchive().value();
  database->Put("last", "write").value();
}

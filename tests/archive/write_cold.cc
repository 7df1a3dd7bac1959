// SPDX-License-Identifier: Apache-2.0
//
// write_cold DIRECTORY URL [KEY_FILE]: writes 3 MB with a local limit of 1 MiB. The value of the
// key "key:N" is N, repeated to 1,000 bytes.
#include <memory>
#include <string>

#include "firn/archive.h"
#include "firn/encryption.h"
#include "firn/s3.h"

int main(int count, char** arguments) {
  std::shared_ptr<firn::ObjectStore> store = firn::OpenObjectStore(arguments[2]).value();
  if (count > 3) {
    store = firn::OpenEncryptedStore(store, firn::ReadArchiveKey(arguments[3]).value()).value();
  }
  const firn::Options options{.memtable_bytes = 512 << 10,
                              .durability = firn::Durability::kProcess,
                              .compression = firn::Compression::kNone};
  firn::Database database =
      firn::Database::Open(arguments[1], options, {}, {.store = store, .local_bytes_max = 1 << 20})
          .value();
  for (int number = 1000; number < 4000; ++number) {
    std::string value;
    while (value.size() < 1000) {
      value += std::to_string(number);
    }
    database.Put("key:" + std::to_string(number), value).value();
  }
  database.Flush().value();
  database.Close().value();
}

// SPDX-License-Identifier: Apache-2.0
//
// write_archive DIRECTORY ARCHIVE: archives two writes through the library, and prints the sequence
// of the first.
#include <iostream>

#include "firn/archive.h"

int main(int, char** arguments) {
  const firn::ArchiveOptions archive{.store = firn::OpenDirectoryStore(arguments[2]).value()};
  firn::Database database = firn::Database::Open(arguments[1], {}, {}, archive).value();
  database.SyncArchive().value();
  database.Put("key", "first").value();
  std::cout << database.TakeSnapshot().sequence() << "\n";
  database.Put("key", "second").value();
  database.Close().value();
}

// SPDX-License-Identifier: Apache-2.0
// See tests/harness/rows.py.
#include <firn/database.h>

#include <iostream>
#include <string>

int main(int argc, char**) {
  firn::Database database = firn::Database::Open("rows.db").value();
  if (argc > 1) {
    for (std::string key, value; getline(std::cin, key, '\t') && getline(std::cin, value);) {
      database.Put(key, value).value();
    }
    database.CompactRange().value();
  } else {
    firn::ScanRange rows = database.Scan({});
    for (auto [key, value] : rows) {
      std::cout << key << '\t' << value << '\n';
    }
    rows.status().value();
  }
  database.Close().value();
}

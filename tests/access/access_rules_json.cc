// SPDX-License-Identifier: Apache-2.0
//
// Prints the access rules as JSON, for the tests in this folder.
#include <cstdio>

#include "server/access/access_rules.h"

int main() {
  const char* separator = "[";
  for (const firn::server::AccessRule& rule : firn::server::AccessRules()) {
    const std::string_view who = firn::server::Name(rule.who);
    std::printf("%s{\"method\": \"%s\", \"who\": \"%.*s\"}", separator,
                firn::server::PathOf(rule.method), static_cast<int>(who.size()), who.data());
    separator = ",\n ";
  }
  std::printf("]\n");
  return 0;
}

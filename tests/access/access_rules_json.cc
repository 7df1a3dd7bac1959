// SPDX-License-Identifier: Apache-2.0
//
// Prints the server's method table as JSON, for the tests in this folder.
#include <iostream>

#include "server/etcd/etcd_services.h"
#include "server/firn/firn_services.h"

int main() {
  using namespace firn::server;
  const char* separator = "[";
  for (const Method& method : MethodsOf<FirnServices, EtcdServices>()) {
    const MethodHandler& handler = method.handler;
    std::cout << separator << R"({"method": ")" << method.path << R"(", "who": ")"
              << Name(method.rule.who) << R"(", "request": ")" << handler.request().GetTypeName()
              << R"(", "response": ")" << handler.response().GetTypeName() << R"(", "json_path": ")"
              << method.json_paths[0] << R"(", "streams": )"
              << (handler.new_stream != nullptr ? "true" : "false") << "}";
    separator = ",\n ";
  }
  std::cout << "]\n";
  return 0;
}

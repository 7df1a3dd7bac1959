// SPDX-License-Identifier: Apache-2.0
//
// `firn etcd`: the way in from etcd, and the way back. Both talk to the port of etcd's API.
#pragma once

#include <cstdint>
#include <string>

namespace CLI {  // NOLINT(readability-identifier-naming): the library chose its name.
class App;
}

namespace firn::cli {

struct EtcdArguments {
  std::string file;
  std::string endpoint = "127.0.0.1:2379";
  std::string user;  // "name:password"; empty: nobody.
  std::string authority;
  std::string certificate;
  std::string key;
  bool may_replace = false;
  std::uint64_t revision_bump = 0;  // Of an import; 0 keeps the revision and the history.
};

// Each returns the exit code.
int ImportFromEtcd(const EtcdArguments& arguments);
int ExportToEtcd(const EtcdArguments& arguments);
int GetToken(const EtcdArguments& arguments);

// The references hold until the line is parsed.
void AddEtcdVerbs(CLI::App& app, EtcdArguments& arguments, int& exit_code);

}  // namespace firn::cli

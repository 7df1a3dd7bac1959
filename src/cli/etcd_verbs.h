// SPDX-License-Identifier: Apache-2.0
//
// `firn etcd` migrates data from and to etcd and fetches auth tokens, through the etcd API port.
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
  std::string user;  // "name" or "name:password"; empty skips authentication.
  std::string authority;
  std::string certificate;
  std::string key;
  bool may_replace = false;
  std::uint64_t revision_bump = 0;  // For import; 0 keeps the revision and the history.
};

// Each returns the exit code.
int ImportFromEtcd(const EtcdArguments& arguments);
int ExportToEtcd(const EtcdArguments& arguments);
int GetToken(const EtcdArguments& arguments);

// `arguments` and `exit_code` must outlive parsing.
void AddEtcdVerbs(CLI::App& app, EtcdArguments& arguments, int& exit_code);

}  // namespace firn::cli

// SPDX-License-Identifier: Apache-2.0
#include "server/access/access_rules.h"

#include <google/protobuf/descriptor.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <set>

#include "firn/v1/cluster.pb.h"
#include "firn/v1/kv.pb.h"
#include "firn/v1/storage.pb.h"
#include "golden/golden.h"

namespace firn::server::access_rules_test {
namespace {

// "KVService/Get          by request       read access to the key"
std::string DescribeRules() {
  std::string text;
  for (const AccessRule& rule : AccessRules()) {
    const std::string_view name = Name(rule.method);
    std::string line(name.substr(name.find_last_of('.', name.find('/')) + 1));
    line.resize(std::max<std::size_t>(line.size() + 1, 36), ' ');
    line += Name(rule.who);
    if (!rule.needs.empty()) {
      line.resize(std::max<std::size_t>(line.size() + 1, 62), ' ');
      line += rule.needs;
    }
    text += line + "\n";
  }
  return text;
}

TEST(AccessRules, MatchTheDocumentation) {
  golden::RunFile(FIRN_SOURCE_ROOT "/docs/security.md",
                  [](const golden::Command&) { return DescribeRules(); });
}

TEST(AccessRules, CoverEveryProtoMethod) {
  std::set<std::string> ruled;
  for (const AccessRule& rule : AccessRules()) {
    ruled.insert(std::string(Name(rule.method)));
  }
  for (const google::protobuf::FileDescriptor* file :
       {v1::GetRequest::descriptor()->file(), v1::GetStatusRequest::descriptor()->file(),
        v1::GetLevelsRequest::descriptor()->file()}) {
    for (int i = 0; i < file->service_count(); ++i) {
      const google::protobuf::ServiceDescriptor& service = *file->service(i);
      ASSERT_GT(service.method_count(), 0);
      for (int j = 0; j < service.method_count(); ++j) {
        const std::string name = service.full_name() + "/" + service.method(j)->name();
        EXPECT_TRUE(ruled.contains(name)) << name;
      }
    }
  }
}

}  // namespace
}  // namespace firn::server::access_rules_test

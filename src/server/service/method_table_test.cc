// SPDX-License-Identifier: Apache-2.0
#include "server/service/method_table.h"

#include <google/protobuf/descriptor.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <set>
#include <type_traits>

#include "firn/v1/cluster.pb.h"
#include "firn/v1/kv.pb.h"
#include "firn/v1/storage.pb.h"
#include "golden/golden.h"
#include "server/etcd/etcd_services.h"
#include "server/firn/firn_services.h"

namespace firn::server::method_table_test {
namespace {

// "KVService/Get          by request       read access to the key"
std::string DescribeRules() {
  std::string text;
  for (const Method& method : MethodsOf<FirnServices, EtcdServices>()) {
    const std::string_view name = method.name();
    std::string line(name.substr(name.find_last_of('.', name.find('/')) + 1));
    line.resize(std::max<std::size_t>(line.size() + 1, 36), ' ');
    line += Name(method.rule.who);
    if (!method.rule.needs.empty()) {
      line.resize(std::max<std::size_t>(line.size() + 1, 62), ' ');
      line += method.rule.needs;
    }
    text += line + "\n";
  }
  return text;
}

TEST(AccessRules, MatchTheDocumentation) {
  golden::RunFile("src/server/service/testdata/rules.golden",
                  [](const golden::Command&) { return DescribeRules(); });
}

TEST(AccessRules, CoverEveryProtoMethod) {
  std::set<std::string> ruled;
  for (const Method& method : MethodsOf<FirnServices, EtcdServices>()) {
    ruled.insert(std::string(method.name()));
  }
  for (const google::protobuf::FileDescriptor* file :
       {v1::GetRequest::descriptor()->file(), v1::GetStatusRequest::descriptor()->file(),
        v1::GetLevelsRequest::descriptor()->file()}) {
    for (int i = 0; i < file->service_count(); ++i) {
      const google::protobuf::ServiceDescriptor& service = *file->service(i);
      ASSERT_GT(service.method_count(), 0);
      for (int j = 0; j < service.method_count(); ++j) {
        const std::string name =
            std::string(service.full_name()) + "/" + std::string(service.method(j)->name());
        EXPECT_TRUE(ruled.contains(name)) << name;
      }
    }
  }
}

TEST(MethodTable, HasEachPathOnce) {
  std::set<std::string_view> paths;
  for (const Method& method : MethodsOf<FirnServices, EtcdServices>()) {
    for (const std::string_view path : {method.path, method.json_paths[0], method.json_paths[1]}) {
      EXPECT_TRUE(path.empty() || paths.insert(path).second) << path;
    }
  }
}

static_assert(!std::is_default_constructible_v<AccessRule>,
              "a row without a rule must not compile");

}  // namespace
}  // namespace firn::server::method_table_test

// SPDX-License-Identifier: Apache-2.0
#include "options.h"

#include <gtest/gtest.h>

#include <algorithm>

#include "system.h"

namespace firn::bench::options_test {
namespace {

ClusterOptions Parsed(const std::vector<std::string>& arguments) {
  return ParseClusterOptions(arguments).value();
}

TEST(ClusterOptions, DefaultToPutsAndGetsOnFiveNodes) {
  const ClusterOptions options = Parsed({});
  EXPECT_EQ(options.nodes, 5);
  EXPECT_TRUE(options.measures_firn);
  EXPECT_EQ(options.baseline, "etcd");
  EXPECT_EQ(options.workloads, (Strings{"get", "put"}));
  EXPECT_EQ(options.in_flight, (std::vector<std::size_t>{1, 64, 256, 1000}));
  EXPECT_EQ(options.target, "leader");
}

TEST(ClusterOptions, AcceptListsAndNames) {
  const ClusterOptions options =
      Parsed({"--workload", "batch,failover", "--in-flight", "2,3", "--peer", "none",
              "--distribution", "zipfian", "--target", "any", "--rate", "5000",
              "--server-argument=--workers=2", "--server-argument=--log-segment=1MiB"});
  EXPECT_EQ(options.workloads, (Strings{"batch", "failover"}));
  EXPECT_EQ(options.in_flight, (std::vector<std::size_t>{2, 3}));
  EXPECT_EQ(options.baseline, "none");
  EXPECT_EQ(options.distribution, "zipfian");
  EXPECT_EQ(options.target, "any");
  EXPECT_EQ(options.rate, 5000);
  EXPECT_EQ(options.server_arguments.size(), 2U);
}

TEST(ClusterOptions, RejectInvalidArguments) {
  const std::vector<std::vector<std::string>> all = {{"--nodes", "0"},
                                                     {"--nodes", "ten"},
                                                     {"--workload", "put,sing"},
                                                     {"--in-flight", "0"},
                                                     {"--in-flight", "1,,x"},
                                                     {"--connections", "-1"},
                                                     {"--seconds", "0"},
                                                     {"--rate", "-5"},
                                                     {"--peer", "zookeeper"},
                                                     {"--keys", "0"},
                                                     {"--keys", "50"},
                                                     {"--batch", "129"},
                                                     {"--key-bytes", "3"},
                                                     {"--peer", "none", "--firn", "false"},
                                                     {"--nodes", "1", "--target", "follower"},
                                                     {"--nodes", "2", "--workload", "failover"},
                                                     {"--workload", "watch"},
                                                     {"--colour", "red"},
                                                     {"extra"}};
  for (const auto& arguments : all) {
    EXPECT_THROW(ParseClusterOptions(arguments), UsageError) << Join(arguments);
  }
}

TEST(ClusterOptions, ProvideHelpText) {
  testing::internal::CaptureStdout();
  EXPECT_FALSE(ParseClusterOptions({"--help"}));
  const std::string help = testing::internal::GetCapturedStdout();
  EXPECT_TRUE(
      std::ranges::none_of(help, [](unsigned char byte) { return byte < ' ' && byte != '\n'; }));
  for (const char* word : {"--in-flight", "--rate", "--peer", "Examples:", "etcd-server"}) {
    EXPECT_NE(help.find(word), std::string::npos) << word;
  }
}

}  // namespace
}  // namespace firn::bench::options_test

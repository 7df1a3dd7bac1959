// SPDX-License-Identifier: Apache-2.0
//
// Runs random schedules through our core and through etcd's Raft, and compares state, progress and
// messages after every step. etcd_module_test.py builds twin/main.go and enables these tests.
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdlib>
#include <fstream>
#include <string>
#include <vector>

#include "engine/run_testing.h"
#include "env/testing/temporary_directory.h"
#include "raft/random_cluster.h"

namespace firn::twin_test {
namespace {

constexpr std::size_t kStepsPerSeed = 2'500;

using Transcript = std::vector<RandomCluster::Exchange>;

Transcript TranscriptOf(const RandomCluster::Options& options, const Schedule& schedule) {
  RandomCluster cluster(options);
  cluster.Replay(schedule);
  return cluster.transcript();
}

// The transcript up to the first answer that the twin gives differently; empty if there is none.
std::string Compare(const Transcript& transcript) {
  const TemporaryDirectory folder;
  std::ofstream commands(folder / "in");
  for (const RandomCluster::Exchange& exchange : transcript) {
    commands << exchange.command << "\n";
  }
  commands.close();
  const int status =
      std::system(Cat("cd '", folder.path(), "' && \"$RAFT_TWIN\" <in >out 2>&1").c_str());
  std::ifstream answers(folder / "out");
  std::string report;
  for (const RandomCluster::Exchange& exchange : transcript) {
    std::string answer;
    std::getline(answers, answer);
    report += Cat(exchange.command, "\n  Firn: ", exchange.answer, "\n");
    if (answer != exchange.answer) {
      return Cat(report, "  etcd: ", answer, "\n");
    }
  }
  return status == 0 ? "" : "the twin has failed";
}

TEST(DISABLED_Twin, AgreesAfterEveryStep) {
  const std::uint64_t first = NumberFromEnvironment("FIRN_SEED").value_or(1);
  const std::uint64_t seeds =
      NumberFromEnvironment("RAFT_TWIN_STEPS").value_or(kStepsPerSeed) / kStepsPerSeed;
  for (std::uint64_t seed = first; seed < first + seeds; ++seed) {
    const RandomCluster::Options options{.seed = seed, .has_twin = true};
    RandomCluster cluster(options);
    const Schedule schedule = cluster.Explore(kStepsPerSeed);
    ASSERT_EQ(cluster.violation(), "") << HowToReproduce(seed);
    const auto differs = [&](const Schedule& some) {
      return !Compare(TranscriptOf(options, some)).empty();
    };
    ASSERT_FALSE(differs(schedule))
        << Compare(TranscriptOf(options, Shrink(schedule, differs))) << HowToReproduce(seed);
  }
}

TEST(DISABLED_Twin, NoticesAMessageThatOnlyOurCoreAnswers) {
  const RandomCluster::Options options{.seed = 1, .has_twin = true};
  Transcript transcript = TranscriptOf(options, RandomCluster(options).Explore(kStepsPerSeed));
  const auto answered = std::ranges::find_if(transcript, [](const RandomCluster::Exchange& one) {
    return one.command.find(" step ") != std::string::npos &&
           one.answer.find(" | to ") != std::string::npos;
  });
  ASSERT_TRUE(answered != transcript.end());
  answered->command = answered->command.substr(0, answered->command.find(' ')) + " drop";
  transcript.erase(answered + 1, transcript.end());
  EXPECT_NE(Compare(transcript).find("etcd: role"), std::string::npos);
}

}  // namespace
}  // namespace firn::twin_test

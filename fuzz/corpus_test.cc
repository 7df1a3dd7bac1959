// SPDX-License-Identifier: Apache-2.0
// Replays each fuzz target's corpus through that target, without libFuzzer.
#include <cstddef>
#include <cstdint>
#include <cstdio>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <map>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "golden/golden.h"

// Includes the source of each target under an entry point of its name, and defines FIRN_TARGETS.
#include "targets.inc"

namespace firn::corpus_test {
namespace {

using EntryPoint = int (*)(const std::uint8_t* data, std::size_t size);

const std::map<std::string, EntryPoint> kTargets = {FIRN_TARGETS};
const std::filesystem::path kCorpora = golden::SourcePath("fuzz/corpus");

void Replay(EntryPoint target, const std::filesystem::path& path) {
  std::ifstream file(path, std::ios::binary);
  ASSERT_TRUE(file) << path;
  const std::string text(std::istreambuf_iterator<char>(file), {});
  // A buffer of the exact size, so that the sanitizer sees a read past its end.
  const std::vector<std::uint8_t> input(text.begin(), text.end());
  std::fprintf(stderr, "%s\n", path.c_str());  // A target that finds something aborts.
  EXPECT_EQ(target(input.data(), input.size()), 0) << path;
}

TEST(FuzzCorpus, PassesItsTarget) {
  for (const auto& [name, target] : kTargets) {
    const std::filesystem::path corpus = kCorpora / name;
    ASSERT_TRUE(std::filesystem::is_directory(corpus) && !std::filesystem::is_empty(corpus))
        << name << " has no corpus: put at least one input in " << corpus;
    for (const auto& entry : std::filesystem::directory_iterator(corpus)) {
      Replay(target, entry.path());
    }
  }
}

TEST(FuzzCorpus, HasATarget) {
  for (const auto& corpus : std::filesystem::directory_iterator(kCorpora)) {
    EXPECT_TRUE(kTargets.contains(corpus.path().filename()))
        << corpus.path() << " has no target in fuzz/CMakeLists.txt";
  }
}

}  // namespace
}  // namespace firn::corpus_test

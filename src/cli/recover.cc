// SPDX-License-Identifier: Apache-2.0
#include "replica/recovery.h"

#include <unistd.h>

#include <cstdio>
#include <iostream>
#include <string>

#include "base/random.h"
#include "cli/commands.h"
#include "cli/ownership.h"
#include "cli/places.h"
#include "cli/private_files.h"
#include "env/posix_file_system.h"

namespace firn::cli {
namespace {

constexpr const char* kRecoverVerb = "recover";

void TellWhatMayBeLost(const std::string& from, const Recovery& recovery) {
  std::fprintf(
      stderr,
      "%s: node %llu of cluster %s\n"
      "last entry: term %llu, index %llu\n"
      "Writes that this node did not get before the others were lost are lost too. Compare\n"
      "all survivors, and take the one with the highest term; where that is the same, the\n"
      "highest index. None of the old nodes may serve again.\n",
      from.c_str(), static_cast<unsigned long long>(recovery.former().node.value),
      FormatId(recovery.former().cluster).c_str(),
      static_cast<unsigned long long>(recovery.last().term.value),
      static_cast<unsigned long long>(recovery.last().index.value));
}

bool Agrees(const std::string& to) {
  std::fprintf(stderr, "Make a new cluster of it in %s? Type yes: ", to.c_str());
  std::string answer;
  std::getline(std::cin, answer);
  return answer == "yes";
}

}  // namespace

int Recover(const std::string& from, const std::string& to, bool is_agreed) {
  KeepNewFilesPrivate();
  if (!is_agreed && ::isatty(STDIN_FILENO) == 0) {
    std::fputs("firn recover: there is no terminal to ask on; say --yes to agree beforehand\n",
               stderr);
    return kUsage;
  }
  const std::filesystem::path original = PlaceOf(from);
  const std::filesystem::path place = PlaceOf(to);
  if (IsWithin(place, original)) {
    return Fail(kRecoverVerb, {ErrorCode::kInvalidArgument,
                               to + ": lies in " + from + ", which a recovery does not touch"});
  }
  const auto owner = IntendedOwner(to, from);
  NodeSetup setup;
  setup.environment = {
      .files = PosixFileSystem(), .scheduler = MakeThreadScheduler(), .seed = EntropySeed()};
  setup.directory = place.string();
  const Result<std::unique_ptr<Recovery>> recovery =
      Recovery::Begin(std::move(setup), original.string());
  if (!recovery) {
    return Fail(kRecoverVerb, recovery.error());
  }
  TellWhatMayBeLost(from, **recovery);
  if (!is_agreed && !Agrees(to)) {
    std::fputs("firn recover: nothing was done\n", stderr);
    return kUsage;
  }
  const Result<Identity> made = (*recovery)->Finish();
  if (!made) {
    return Fail(kRecoverVerb, made.error());
  }
  if (const Result<void> given = TransferOwnership(place.string(), owner); !given) {
    return Fail(kRecoverVerb, given.error());
  }
  std::printf(
      "%s: node %llu, the first of cluster %s\n"
      "start it with 'firn serve --data %s', then others with empty directories and --join\n",
      to.c_str(), static_cast<unsigned long long>(made->node.value),
      FormatId(made->cluster).c_str(), to.c_str());
  return kOk;
}

}  // namespace firn::cli

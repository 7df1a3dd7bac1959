// SPDX-License-Identifier: Apache-2.0
//
// `firn restore` and `firn recover` bootstrap a new cluster from a backup or a surviving node.
#include <fcntl.h>
#include <poll.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <functional>
#include <iostream>
#include <string>
#include <vector>

#include "base/check.h"
#include "base/random.h"
#include "cli/atomic_file.h"
#include "cli/commands.h"
#include "cli/output.h"
#include "cli/places.h"
#include "env/posix_file_system.h"
#include "replica/backup.h"
#include "replica/recovery.h"
#include "server/process.h"

namespace firn::cli {

// --- `firn restore`.
//
// A signal aborts it like any other failure: partial output is removed first.

namespace {

constexpr const char* kRestoring = "restore";

// A file or a pipe.
class Input {
 public:
  static Result<Input> Open(const std::string& path, const server::StopSignals& signals) {
    if (path == "-") {
      if (::isatty(STDIN_FILENO) == 1) {
        return Error{ErrorCode::kInvalidArgument,
                     "standard input is a terminal: name a file, or read from a pipe"};
      }
      return Input("standard input", posix::Descriptor(), signals);
    }
    FIRN_TRY_ASSIGN(posix::Descriptor file, posix::OpenDescriptor("open", path, O_RDONLY));
    struct stat status{};
    if (::fstat(file.get(), &status) == 0 && S_ISDIR(status.st_mode)) {
      return Error{ErrorCode::kInvalidArgument,
                   path + " is a directory, and a backup is a file: 'firn backup' makes one"};
    }
    return Input(path, std::move(file), signals);
  }

  const std::string& name() const { return name_; }

  // Returns the next bytes, an empty view at the end, or kClosed after a signal.
  Result<std::string_view> Read() {
    pollfd awaited[] = {{.fd = number(), .events = POLLIN, .revents = 0},
                        {.fd = signals_->descriptor(), .events = POLLIN, .revents = 0}};
    posix::RetryOnEintr([&] { return ::poll(awaited, std::size(awaited), -1); });
    if (signals_->HasReason()) {
      return Error{ErrorCode::kClosed, "interrupted"};
    }
    const ssize_t count =
        posix::RetryOnEintr([&] { return ::read(number(), buffer_.data(), buffer_.size()); });
    if (count < 0) {
      return posix::SystemError("read", name_, errno);
    }
    return std::string_view(buffer_.data(), static_cast<std::size_t>(count));
  }

 private:
  static constexpr std::size_t kReadAtOnce = std::size_t{1} << 20;

  Input(std::string name, posix::Descriptor file, const server::StopSignals& signals)
      : name_(std::move(name)), file_(std::move(file)), signals_(&signals) {}

  int number() const { return file_.valid() ? file_.get() : STDIN_FILENO; }

  std::string name_;
  posix::Descriptor file_;  // Invalid when reading standard input.
  const server::StopSignals* signals_;
  std::vector<char> buffer_ = std::vector<char>(kReadAtOnce);
};

// Passes all input to `take`, which feeds `reader`. Progress is read from `reader`.
Result<void> PassOn(Input& input, const std::function<Result<void>(std::string_view)>& take,
                    const BackupReader& reader, ProgressLine& progress) {
  while (true) {
    FIRN_TRY_ASSIGN(const std::string_view bytes, input.Read());
    if (bytes.empty()) {
      return {};
    }
    FIRN_TRY(take(bytes));
    if (reader.head()) {
      progress.Show(reader.file_bytes(), reader.head()->bytes);
    }
  }
}

// "5.2 MiB of cluster 000000000000004d up to revision 655359"
std::string Describe(const BackupHead& head) {
  return Bytes(head.bytes) + " of cluster " + FormatId(head.cluster) + " up to revision " +
         std::to_string(head.revision);
}

Result<std::string> Check(Input& input, ProgressLine& progress) {
  BackupReader::Visitor nobody;
  BackupReader reader(input.name(), nobody);
  FIRN_TRY(
      PassOn(input, [&](std::string_view bytes) { return reader.Take(bytes); }, reader, progress));
  FIRN_TRY(reader.End());
  return input.name() + ": whole, " + Describe(*reader.head()) + "\n";
}

Result<std::string> Make(Input& input, const std::string& directory, ProgressLine& progress) {
  NodeSetup setup;
  setup.environment = {
      .files = PosixFileSystem(), .scheduler = MakeThreadScheduler(), .seed = EntropySeed()};
  const std::string place = PlaceOf(directory).string();
  const auto owner = IntendedOwner(place);
  setup.directory = place;
  Restoration restoration(std::move(setup), input.name());
  FIRN_TRY(PassOn(
      input, [&](std::string_view bytes) { return restoration.Take(bytes); }, restoration.reader(),
      progress));
  FIRN_TRY_ASSIGN(const Identity made, restoration.Finish());
  FIRN_TRY(TransferOwnership(place, owner));
  return directory + ": node " + std::to_string(made.node.value) + ", the first of cluster " +
         FormatId(made.cluster) + ", with " + Describe(*restoration.reader().head()) +
         "\nstart it with 'firn serve --data " + directory +
         "', then others with empty directories and --join\n";
}

}  // namespace

int Restore(const RestoreArguments& arguments) {
  KeepNewFilesPrivate();
  if (!arguments.is_check && arguments.directory.empty()) {
    std::fputs("firn restore: say where the new node goes, --data DIR, or only --check\n", stderr);
    return kUsage;
  }
  const Result<server::StopSignals> signals = server::StopSignals::Install();
  if (!signals) {
    return Fail(kRestoring, signals.error());
  }
  Result<Input> input = Input::Open(arguments.file, *signals);
  if (!input) {
    return Fail(kRestoring, input.error());
  }
  ProgressLine progress(stderr, arguments.shows_progress);
  const Result<std::string> done =
      arguments.is_check ? Check(*input, progress) : Make(*input, arguments.directory, progress);
  progress.End();
  if (done) {
    std::fputs(done->c_str(), stdout);
    return kOk;
  }
  if (done.error().code == ErrorCode::kClosed) {
    std::fputs("firn restore: interrupted; nothing was restored\n", stderr);
    return kFailed;
  }
  return Fail(kRestoring, done.error());
}

// --- `firn recover`.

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

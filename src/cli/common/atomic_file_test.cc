// SPDX-License-Identifier: Apache-2.0
#include "cli/common/atomic_file.h"

#include <fcntl.h>
#include <gtest/gtest.h>

#include <csignal>

#include "env/posix_file_system.h"
#include "env/testing/temporary_directory.h"

namespace firn::cli::atomic_file_test {
namespace {

class AtomicFileTest : public testing::Test {
 protected:
  std::vector<std::string> Names() const { return files_->List(directory_ / "").value(); }
  std::string Content() const { return ReadWholeFile(*files_, path_).value(); }
  void Write(const std::string& content, bool may_replace) {
    AtomicFile file = AtomicFile::Begin(path_, may_replace).value();
    file.Append(content).value();
    file.Finish().value();
  }

  const std::shared_ptr<FileSystem> files_ = PosixFileSystem();
  TemporaryDirectory directory_;
  const std::string path_ = directory_ / "monday";
};

TEST_F(AtomicFileTest, AppearsOnlyOnceComplete) {
  {
    AtomicFile file = AtomicFile::Begin(path_, false).value();
    file.Append("half").value();
    EXPECT_FALSE(files_->OpenReadable(path_));
  }
  Write("first", false);
  EXPECT_EQ(Names(), std::vector<std::string>{"monday"});
  EXPECT_EQ(Content(), "first");
  EXPECT_EQ(AtomicFile::Begin(path_, false).error().code, ErrorCode::kAlreadyExists);
  Write("second", true);
  EXPECT_EQ(Content(), "second");
}

TEST_F(AtomicFileTest, DoesNotReplaceAConcurrentlyCreatedFile) {
  AtomicFile file = AtomicFile::Begin(path_, false).value();
  Write("other", false);
  EXPECT_EQ(file.Finish().error().code, ErrorCode::kAlreadyExists);
  EXPECT_EQ(Content(), "other");
}

TEST_F(AtomicFileTest, LeavesNothingUnlessItIsFinished) {
  {
    AtomicFile file = AtomicFile::Begin(path_, false).value();
    file.Append("half").value();
  }
  EXPECT_TRUE(Names().empty());
}

TEST_F(AtomicFileTest, LeavesNothingWhenASignalEndsTheProcess) {
  std::vector<int> signals{SIGINT, SIGTERM, SIGHUP};
  if (posix::OpenDescriptor("create", directory_ / "", O_WRONLY | O_TMPFILE)) {
    signals.push_back(SIGKILL);
  }
  for (const int signal : signals) {
    EXPECT_EXIT(
        {
          AtomicFile file = AtomicFile::Begin(path_, false).value();
          file.Append("half").value();
          std::raise(signal);
        },
        testing::KilledBySignal(signal), "");
    EXPECT_TRUE(Names().empty());
  }
}

}  // namespace
}  // namespace firn::cli::atomic_file_test

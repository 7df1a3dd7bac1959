// SPDX-License-Identifier: Apache-2.0
#include "cli/draft_file.h"

#include <fcntl.h>
#include <gtest/gtest.h>

#include <csignal>

#include "env/posix_file_system.h"
#include "env/testing/temporary_directory.h"

namespace firn::cli::draft_file_test {
namespace {

class DraftFileTest : public testing::Test {
 protected:
  std::vector<std::string> Names() const { return files_->List(directory_ / "").value(); }
  std::string Content() const { return ReadWholeFile(*files_, path_).value(); }
  void Write(const std::string& content, bool may_replace) {
    DraftFile file = DraftFile::Begin(path_, may_replace).value();
    file.Append(content).value();
    file.Finish().value();
  }

  const std::shared_ptr<FileSystem> files_ = PosixFileSystem();
  TemporaryDirectory directory_;
  const std::string path_ = directory_ / "monday";
};

TEST_F(DraftFileTest, HasItsNameOnceItIsWhole) {
  {
    DraftFile file = DraftFile::Begin(path_, false).value();
    file.Append("half").value();
    EXPECT_FALSE(files_->OpenReadable(path_));
  }
  Write("first", false);
  EXPECT_EQ(Names(), std::vector<std::string>{"monday"});
  EXPECT_EQ(Content(), "first");
  EXPECT_EQ(DraftFile::Begin(path_, false).error().code, ErrorCode::kAlreadyExists);
  Write("second", true);
  EXPECT_EQ(Content(), "second");
}

TEST_F(DraftFileTest, ReplacesNothingThatCameMeanwhile) {
  DraftFile file = DraftFile::Begin(path_, false).value();
  Write("other", false);
  EXPECT_EQ(file.Finish().error().code, ErrorCode::kAlreadyExists);
  EXPECT_EQ(Content(), "other");
}

TEST_F(DraftFileTest, LeavesNothingUnlessItIsFinished) {
  {
    DraftFile file = DraftFile::Begin(path_, false).value();
    file.Append("half").value();
  }
  EXPECT_TRUE(Names().empty());
}

TEST_F(DraftFileTest, LeavesNothingWhenASignalEndsTheProcess) {
  std::vector<int> signals{SIGINT, SIGTERM, SIGHUP};
  if (posix::OpenDescriptor("create", directory_ / "", O_WRONLY | O_TMPFILE)) {
    signals.push_back(SIGKILL);
  }
  for (const int signal : signals) {
    EXPECT_EXIT(
        {
          DraftFile file = DraftFile::Begin(path_, false).value();
          file.Append("half").value();
          std::raise(signal);
        },
        testing::KilledBySignal(signal), "");
    EXPECT_TRUE(Names().empty());
  }
}

}  // namespace
}  // namespace firn::cli::draft_file_test

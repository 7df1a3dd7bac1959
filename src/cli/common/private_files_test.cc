// SPDX-License-Identifier: Apache-2.0
#include "cli/common/private_files.h"

#include <gtest/gtest.h>
#include <sys/stat.h>
#include <unistd.h>

#include <fstream>

#include "env/testing/temporary_directory.h"

namespace firn::cli::private_files_test {
namespace {

mode_t ModeOf(const std::string& path) {
  struct stat status{};
  EXPECT_EQ(::stat(path.c_str(), &status), 0) << path;
  return status.st_mode & 07777;
}

class PrivateFilesTest : public testing::Test {
 protected:
  PrivateFilesTest() : former_(::umask(022)) {}
  ~PrivateFilesTest() override { ::umask(former_); }

  std::string MakeFolder(const std::string& name) const {
    EXPECT_EQ(::mkdir((directory_ / name).c_str(), 0777), 0);
    return directory_ / name;
  }
  static std::string MakeFile(const std::string& path) {
    std::ofstream(path) << "text";
    return path;
  }

  const TemporaryDirectory directory_;

 private:
  const mode_t former_;
};

TEST_F(PrivateFilesTest, NewFilesArePrivateRegardlessOfUmask) {
  EXPECT_EQ(KeepNewFilesPrivate(), 022U);
  const std::string folder = MakeFolder("data");
  EXPECT_EQ(ModeOf(folder), 0700U);
  EXPECT_EQ(ModeOf(MakeFile(folder + "/file")), 0600U);
}

TEST_F(PrivateFilesTest, RestrictsADirectoryRecursively) {
  const std::string data = MakeFolder("data");
  const std::string store = MakeFolder("data/store-1");
  const std::string table = MakeFile(store + "/L0_001.sst");
  EXPECT_EQ(RestrictToOwner(data).value(), 3U);
  EXPECT_EQ(ModeOf(data), 0700U);
  EXPECT_EQ(ModeOf(store), 0700U);
  EXPECT_EQ(ModeOf(table), 0600U);
  EXPECT_EQ(RestrictToOwner(data).value(), 0U) << "nothing is left to close";
  EXPECT_EQ(RestrictToOwner(directory_ / "absent").value(), 0U);
}

TEST_F(PrivateFilesTest, SetgidDirectoryKeepsGroupPermissions) {
  const std::string data = MakeFolder("data");
  const std::string file = MakeFile(data + "/file");
  ASSERT_EQ(::chmod(data.c_str(), 02775), 0);
  ASSERT_EQ(::chmod(file.c_str(), 0664), 0);
  EXPECT_EQ(RestrictToOwner(data).value(), 2U);
  EXPECT_EQ(ModeOf(data), 02770U);
  EXPECT_EQ(ModeOf(file), 0660U);
}

TEST_F(PrivateFilesTest, SkipsSymlinkTargetsAndOtherUsersFiles) {
  const std::string data = MakeFolder("data");
  const std::string outside = MakeFile(directory_ / "outside");
  ASSERT_EQ(::symlink(outside.c_str(), (data + "/link").c_str()), 0);
  const std::string foreign = MakeFile(data + "/foreign");
  const bool is_root = ::geteuid() == 0 && ::chown(foreign.c_str(), 65534, 65534) == 0;
  RestrictToOwner(data).value();
  EXPECT_EQ(ModeOf(outside), 0644U);
  EXPECT_EQ(ModeOf(foreign), is_root ? 0644U : 0600U);
}

}  // namespace
}  // namespace firn::cli::private_files_test

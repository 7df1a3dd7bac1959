// SPDX-License-Identifier: Apache-2.0
#include "cli/common/error_report.h"

#include <gtest/gtest.h>

#include <cerrno>

#include "env/posix_descriptor.h"

namespace firn::cli::error_report_test {
namespace {

TEST(ErrorReport, AdvisesFreeingSpaceOnAFullDisk) {
  const Error full = posix::SystemError("write", "/data/LOG", ENOSPC);
  EXPECT_EQ(AdviceFor("repair", full), "free disk space and retry");
  EXPECT_EQ(AdviceFor("restore", full),
            "nothing was restored; free disk space, or use another disk");
}

TEST(ErrorReport, AdvisesRaisingTheLimitWhenDescriptorsRunOut) {
  const Error shortage = posix::SystemError("open", "/data/LOG", EMFILE);
  const std::string advice = "the process is out of file descriptors: raise its limit (ulimit -n)";
  EXPECT_EQ(AdviceFor("repair", shortage), advice);
  EXPECT_EQ(AdviceFor("restore", shortage), "nothing was restored; " + advice);
}

}  // namespace
}  // namespace firn::cli::error_report_test

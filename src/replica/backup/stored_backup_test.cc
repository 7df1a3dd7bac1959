// SPDX-License-Identifier: Apache-2.0
#include "replica/backup/stored_backup.h"

#include <gtest/gtest.h>

#include "archive/stores/objects.h"
#include "archive/stores/objects_testing.h"
#include "archive/stores/testing/faulty_object_store.h"
#include "base/check.h"

namespace firn::stored_backup_test {
namespace {

constexpr std::size_t kPieceBytes = 100;

class StoredBackup : public testing::Test {
 protected:
  Result<void> Upload(std::string_view bytes) {
    BackupUpload upload(place_, kPieceBytes);
    FIRN_TRY(upload.Begin());
    for (std::size_t at = 0; at < bytes.size(); at += 130) {
      FIRN_TRY(upload.Append(bytes.substr(at, 130)));
    }
    return upload.Finish();
  }
  Result<std::string> Download() {
    BackupDownload download(place_);
    for (std::string all;;) {
      FIRN_TRY_ASSIGN(const std::string bytes, download.Next());
      if (bytes.empty()) {
        return all;
      }
      all += bytes;
    }
  }

  const std::shared_ptr<FaultyObjectStore> store_ = std::make_shared<FaultyObjectStore>();
  BackupPlace place_{store_, "monday"};
};

// A bucket whose policy demands If-None-Match on each put.
class NoOverwrites final : public ObjectStore {
 public:
  explicit NoOverwrites(ObjectStore& base) : base_(base) {}

  Result<void> Put(std::string_view name, const ObjectContent& content,
                   Overwrite overwrite) override {
    return overwrite == Overwrite::kNo ? base_.Put(name, content, overwrite)
                                       : Error{ErrorCode::kInvalidArgument, "HTTP 403"};
  }
  Result<std::string> Get(std::string_view name, std::uint64_t offset,
                          std::uint64_t length) override {
    return base_.Get(name, offset, length);
  }
  Result<std::vector<ObjectInfo>> List(std::string_view prefix, std::string_view after,
                                       std::size_t limit) override {
    return base_.List(prefix, after, limit);
  }
  Result<void> Delete(std::string_view name) override { return base_.Delete(name); }
  std::string Url() const override { return base_.Url(); }

 private:
  ObjectStore& base_;
};

TEST_F(StoredBackup, ReplacesItsHeadWithoutOverwritesDespiteTwoInterruptions) {
  constexpr int kRequests = 8;
  place_.store = std::make_shared<NoOverwrites>(*store_);
  Upload("head").value();
  for (int faults = 0; faults < kRequests * kRequests; ++faults) {
    for (int failing : {faults / kRequests, faults % kRequests}) {
      const std::string before = Download().value();
      store_->SetHook([&](StoreRequest, std::string_view) {
        return failing-- == 0 ? StoreFault::kLoseAnswer : StoreFault::kNone;
      });
      const bool is_done = ReplaceFirstPiece(place_, before + "+").has_value();
      store_->SetHook(nullptr);
      const std::string after = Download().value();
      EXPECT_TRUE(after == before + "+" || (!is_done && after == before)) << faults;
    }
    ReplaceFirstPiece(place_, "head").value();
    EXPECT_EQ(GetAll(*store_, "monday").value(), "head");
    EXPECT_EQ(store_->Objects().size(), 1U);
  }
}

TEST_F(StoredBackup, RoundTripsAtEverySize) {
  for (const std::size_t size : {1U, 99U, 100U, 101U, 200U, 1234U}) {
    place_.name = "size" + std::to_string(size) + "b";
    const std::string bytes = RandomContent(size, size);
    Upload(bytes).value();
    EXPECT_EQ(Download().value(), bytes);
    EXPECT_EQ(store_->Objects(place_.name).size(), (size + kPieceBytes - 1) / kPieceBytes);
  }
}

TEST_F(StoredBackup, ReadsALargeFileThatWasUploadedWhole) {
  const std::string bytes = RandomContent(1, std::size_t{13} << 20);
  PutBytes(*store_, place_.name, bytes).value();
  EXPECT_TRUE(Download().value() == bytes);
}

TEST_F(StoredBackup, AFailedUploadLeavesNothing) {
  store_->SetHook([](StoreRequest request, std::string_view name) {
    return request == StoreRequest::kPut && name.ends_with("3") ? StoreFault::kFail
                                                                : StoreFault::kNone;
  });
  EXPECT_EQ(FailureOf(Upload(RandomContent(1, 1000))), ErrorCode::kIo);
  EXPECT_TRUE(store_->Objects().empty());
  EXPECT_EQ(FailureOf(Download()), ErrorCode::kNotFound);
}

TEST_F(StoredBackup, KeepsItsPiecesIfTheLastAnswerIsLost) {
  store_->SetHook([](StoreRequest request, std::string_view name) {
    return request == StoreRequest::kPut && name == "monday" ? StoreFault::kLoseAnswer
                                                             : StoreFault::kNone;
  });
  const std::string bytes = RandomContent(1, 1000);
  EXPECT_EQ(FailureOf(Upload(bytes)), ErrorCode::kIo);
  EXPECT_EQ(Download().value(), bytes);
}

TEST_F(StoredBackup, NeverChangesAnotherBackup) {
  const std::string bytes = RandomContent(1, 250);
  {
    BackupUpload rival(place_, kPieceBytes);
    rival.Begin().value();
    Upload(bytes).value();
    EXPECT_EQ(FailureOf(rival.Append(RandomContent(2, 250))), ErrorCode::kAlreadyExists);
  }
  EXPECT_EQ(FailureOf(Upload("later")), ErrorCode::kAlreadyExists);
  EXPECT_EQ(Download().value(), bytes);
}

}  // namespace
}  // namespace firn::stored_backup_test

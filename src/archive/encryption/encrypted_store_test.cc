// SPDX-License-Identifier: Apache-2.0
#include "archive/encryption/encrypted_store.h"

#include <gtest/gtest.h>

#include "archive/encryption/encryption_testing.h"
#include "archive/encryption/key_objects.h"
#include "archive/stores/archive_marks.h"
#include "archive/stores/conformance_testing.h"
#include "archive/stores/errors_testing.h"
#include "archive/stores/testing/faulty_object_store.h"

namespace firn {

static std::shared_ptr<ObjectStore> OpenEncryptedInMemory() {
  return OpenEncryptedStore(std::make_shared<FaultyObjectStore>(), encryption::TestKey().secret)
      .value();
}

INSTANTIATE_TEST_SUITE_P(Encrypted, ObjectStoreConformance,
                         testing::Values(StoreUnderTest{"encrypted", OpenEncryptedInMemory}));

}  // namespace firn

namespace firn::encryption::store_test {

using enum ErrorCode;
using enum StoreRequest;
constexpr std::size_t kChunk = kChunkTextBytes;

class Encryption : public testing::Test {
 protected:
  std::shared_ptr<ObjectStore> Open(std::uint64_t key = 1) {
    return WithKey(bucket_, TestKey(key), SeededSource(++seed_));
  }
  Result<void> Rotate(std::uint64_t from, std::uint64_t to, OldKey old = OldKey::kRevoke) {
    return RotateArchiveKey(bucket_, TestKey(from).secret, TestKey(to).secret, old);
  }
  std::string Raw(std::string_view name) { return GetAll(*bucket_, name).value(); }
  std::vector<std::string> KeyNames() const { return NamesOf(bucket_->Objects(kKeyFolder)); }
  static Result<void> Prove(ObjectStore& store) {
    return PutBytes(store, kArchiveMarkerObject, "");
  }

  std::uint64_t seed_ = 0;
  std::shared_ptr<FaultyObjectStore> bucket_ = std::make_shared<FaultyObjectStore>();
  const std::shared_ptr<ObjectStore> store_ = Open();
};

TEST_F(Encryption, ReturnsEveryRangeAroundTheEndsOfChunks) {
  const std::vector<std::size_t> edges = {0,          1,          kChunk - 1,    kChunk,
                                          kChunk + 1, 2 * kChunk, 5 * kChunk + 7};
  for (const std::size_t size : edges) {
    const std::string text = RandomContent(size, size);
    PutBytes(*store_, "a", text).value();
    EXPECT_EQ(ListAll(*store_, "").value().at(0).bytes, size);
    for (const std::size_t offset : edges) {
      for (const std::size_t length : edges) {
        EXPECT_TRUE(store_->Get("a", offset, length).value() ==
                    text.substr(std::min(offset, size), length))
            << offset << "+" << length << " of " << size;
      }
    }
  }
}

TEST_F(Encryption, CostsOneRequestForARangeOrAPut) {
  const auto reader = Open();
  PutBytes(*store_, "first", "").value();
  GetAll(*reader, "first").value();
  bucket_->ResetCounts();
  PutBytes(*store_, "a", RandomContent(1, 100 * kChunk)).value();
  reader->Get("a", 50 * kChunk, kChunk).value();
  EXPECT_EQ(bucket_->counts(kPut).requests, 1U);
  EXPECT_EQ(bucket_->counts(kGet).requests, 1U);
  EXPECT_EQ(bucket_->counts(kList).requests, 0U);
  EXPECT_EQ(bucket_->counts(kGet).bytes, kChunk + 48);
}

TEST_F(Encryption, StoresNeitherTextNorKeyAndNeverRepeatsItself) {
  const std::string text(2 * kChunk, 'x');
  PutBytes(*store_, "a", text).value();
  const std::string start = Raw("a").substr(kChunkHeaderBytes, 16);
  EXPECT_EQ(Raw("a").rfind(start), kChunkHeaderBytes);
  PutBytes(*store_, "a", text).value();
  for (const ObjectInfo& object : bucket_->Objects()) {
    for (const std::string& hidden : {start, text.substr(0, 8), TestKey().secret}) {
      EXPECT_EQ(Raw(object.name).find(hidden), std::string::npos) << object.name;
    }
  }
}

TEST_F(Encryption, DetectsEveryChangedByteAndEveryTruncation) {
  PutBytes(*store_, "a", RandomContent(1, kChunk + 9)).value();
  for (std::size_t at = 0; at < SealedBytes(kChunk + 9); at = at == 64 ? kChunk : at + 1) {
    bucket_->Damage("a", at);
    EXPECT_TRUE(FailsWith(GetAll(*store_, "a"), kCorruption, "store/a: ")) << at;
    EXPECT_EQ(store_->Get("a", 0, kChunk).has_value(), at >= kSealedChunkBytes) << at;
    bucket_->BringBack();
    bucket_->Truncate("a", at);
    EXPECT_EQ(FailureOf(GetAll(*store_, "a")), kCorruption) << at;
    EXPECT_EQ(FailureOf(store_->Get("a", kChunk, 1)), kCorruption) << at;
    EXPECT_LT(ListAll(*store_, "a").value().at(0).bytes, kChunk + 9);
    bucket_->BringBack();
  }
}

TEST_F(Encryption, BindsChunksToTheirNamePositionAndUpload) {
  constexpr std::size_t kSize = kSealedChunkBytes;
  const auto upload = [&](const char* name) {
    PutBytes(*store_, name, std::string(2 * kChunk, 'x')).value();
    return Raw(name);
  };
  const std::string a = upload("a");
  for (const std::string& changed :
       {upload("b"), a + "x", a + a, a.substr(kSize),
        a.substr(0, kSize) + upload("a").substr(kSize),
        a.substr(kSize, kSize) + a.substr(0, kSize) + a.substr(2 * kSize)}) {
    PutBytes(*bucket_, "a", changed).value();
    EXPECT_TRUE(FailsWith(GetAll(*store_, "a"), kCorruption, "fails authentication"));
  }
  PutBytes(*bucket_, "manifest/999999999998", "frnarchm, planted").value();
  EXPECT_TRUE(FailsWith(GetAll(*store_, "manifest/999999999998"), kCorruption, "is not encrypted"));
  PutBytes(*bucket_, "a", "frnenc\x02\xfd" + a.substr(8)).value();
  EXPECT_TRUE(FailsWith(GetAll(*store_, "a"), kUnsupported, "format 2"));
}

TEST_F(Encryption, WritesNothingWithAWrongKeyOrIntoAPlainArchive) {
  const auto expect_refusal = [&](const char* text) {
    bucket_->ResetCounts();
    EXPECT_TRUE(FailsWith(GetAll(*Open(2), "manifest/999999999998"), kInvalidArgument, text));
    EXPECT_TRUE(FailsWith(PutBytes(*Open(2), "log/1", "x"), kInvalidArgument, text));
    EXPECT_EQ(bucket_->counts(kPut).requests, 0U);
  };
  PutBytes(*store_, "manifest/999999999998", "frnarchm").value();
  expect_refusal("wrong key");
  bucket_->DropAll();
  PutBytes(*bucket_, "manifest/999999999998", "frnarchm").value();
  expect_refusal("this archive is not encrypted");
  for (const char* foreign : {"manifest/.keep", "manifest/202612310000", "manifest/9.json"}) {
    PutBytes(*bucket_, foreign, "of another program").value();
    expect_refusal("this archive is not encrypted");
  }
}

// Reads the first byte twice, like a store that retries.
class RereadingStore final : public ObjectStore {
 public:
  Result<void> Put(std::string_view, const ObjectContent& content, Overwrite) override {
    char byte = 0;
    content.read(0, {&byte, 1}).value();
    return content.read(0, {&byte, 1});
  }
  Result<std::string> Get(std::string_view, std::uint64_t, std::uint64_t) override {
    return Error{kNotFound};
  }
  Result<std::vector<ObjectInfo>> List(std::string_view, std::string_view, std::size_t) override {
    return std::vector<ObjectInfo>();
  }
  Result<void> Delete(std::string_view) override { return {}; }
  std::string Url() const override { return "rereading"; }
};

TEST_F(Encryption, NeverReusesANonceForContentThatChanges) {
  const auto store = WithTestKey(std::make_shared<RereadingStore>(), 1);
  PutBytes(*store, "a", "steady").value();
  char next = 0;
  const auto read = [&](std::uint64_t, std::span<char> out) {
    out[0] = ++next;
    return Result<void>();
  };
  EXPECT_TRUE(FailsWith(store->Put("a", {1, read}, ObjectStore::Overwrite::kNo), kIo, "changed"));
}

TEST_F(Encryption, ReplacesLostAndDamagedKeyObjectsInEachProof) {
  PutBytes(*store_, "a", "text").value();
  bucket_->Damage(KeyNames().at(0), 40);
  EXPECT_EQ(GetAll(*Open(), "a").value(), "text");
  bucket_->Truncate(KeyNames().at(1), 3);
  for (int round = 0; round < 2; ++round) {
    EXPECT_TRUE(FailsWith(GetAll(*Open(), "a"), kCorruption, "FIRN-KEYS/"));
    bucket_->Deny(kPut, kKeyFolder);
    EXPECT_EQ(FailureOf(Prove(*store_)), kInvalidArgument);
    bucket_->ClearFaults();
    Prove(*store_).value();
    EXPECT_EQ(GetAll(*Open(), "a").value(), "text");
    bucket_->DropAll(kKeyFolder);
  }
  PutBytes(*Open(), "b", "after a restart").value();
  EXPECT_EQ(GetAll(*Open(), "b").value(), "after a restart");
}

TEST_F(Encryption, KeepsOneDataKeyThroughLostAnswersAndRestarts) {
  for (std::uint64_t seed = 0; seed < 50; ++seed) {
    bucket_ = std::make_shared<FaultyObjectStore>(seed);
    bucket_->DenyUnconditionalPuts();
    bucket_->SetFaultRates({.fail = 10, .lose_answer = 20, .delay = 10});
    for (const char* name : {"a", "b"}) {
      const auto writer = Open();
      while (FailureOf(PutBytes(*writer, name, name, ObjectStore::Overwrite::kNo)) == kIo) {
      }
    }
    bucket_->ClearFaults();
    bucket_->ApplyDelayed();
    EXPECT_EQ(GetAll(*Open(), "a").value() + GetAll(*Open(), "b").value(), "ab");
    EXPECT_EQ(KeyNames().size(), 2U) << seed;
  }
}

TEST_F(Encryption, LetsWritersThatStartAtOnceReadEachOther) {
  const auto other = Open();
  bool has_run = false;
  bucket_->SetHook([&](StoreRequest request, std::string_view) {
    if (request == kPut && !std::exchange(has_run, true)) {
      PutBytes(*other, "b", "second").value();
    }
    return StoreFault::kNone;
  });
  PutBytes(*store_, "a", "first").value();
  EXPECT_EQ(KeyNames().size(), 4U);
  EXPECT_EQ(GetAll(*other, "a").value(), "first");
  EXPECT_EQ(GetAll(*store_, "b").value(), "second");
}

TEST_F(Encryption, RotatesWithoutUploadingDataAndStartsANewDataKey) {
  PutBytes(*store_, "a", RandomContent(1, 10 * kChunk)).value();
  bucket_->ResetCounts();
  Rotate(1, 2, OldKey::kKeep).value();
  EXPECT_EQ(bucket_->counts(kPut).bytes, 2 * WrappedKey::kBytes);
  Prove(*Open(1)).value();
  PutBytes(*Open(2), "b", "new").value();
  EXPECT_TRUE(FailsWith(GetAll(*store_, "b"), kInvalidArgument, "wrong key"));
  EXPECT_TRUE(FailsWith(Rotate(9, 2), kInvalidArgument, "so does key " + KeyIdText(TestKey(1).id)));
  Rotate(1, 2).value();
  Rotate(2, 3).value();
  for (const char* name : {"a", "b"}) {
    EXPECT_EQ(FailureOf(GetAll(*Open(1), name)), kInvalidArgument);
    EXPECT_EQ(FailureOf(GetAll(*Open(2), name)), kInvalidArgument);
    EXPECT_EQ(FailureOf(GetAll(*Open(3), name)), std::nullopt);
  }
}

TEST_F(Encryption, LetsARunningWriterGoOnButNotReviveItsRevokedKey) {
  Prove(*store_).value();
  bucket_->SetHook([&](StoreRequest request, std::string_view) {
    if (request == kDelete) {
      Prove(*store_).value();
    }
    return StoreFault::kNone;
  });
  Rotate(1, 2).value();
  EXPECT_TRUE(FailsWith(Prove(*store_), kInvalidArgument, "wrong key"));
  PutBytes(*store_, "a", "text").value();
  EXPECT_EQ(GetAll(*Open(2), "a").value(), "text");
  EXPECT_EQ(FailureOf(GetAll(*Open(1), "a")), kInvalidArgument);
}

TEST_F(Encryption, SurvivesARotationThatFailsAtAnyRequest) {
  PutBytes(*store_, "a", "text").value();
  const auto before = bucket_;
  for (int failing = 0, requests = 1; failing < requests; ++failing) {
    bucket_ = before->Clone();
    requests = 0;
    bucket_->SetHook([&](StoreRequest, std::string_view) {
      return requests++ == failing ? StoreFault::kLoseAnswer : StoreFault::kNone;
    });
    const bool is_done = Rotate(1, 2).has_value();
    EXPECT_EQ(is_done, requests <= failing);
    ++requests;
    bucket_ = bucket_->Clone();
    EXPECT_TRUE(GetAll(*Open(1), "a") || GetAll(*Open(2), "a")) << failing;
    Rotate(1, 2).value();
    EXPECT_TRUE(!GetAll(*Open(1), "a") && GetAll(*Open(2), "a")) << failing;
  }
}

TEST_F(Encryption, SurvivesAnOppositeRotationAtAnyRequest) {
  PutBytes(*store_, "a", "text").value();
  Rotate(1, 2, OldKey::kKeep).value();
  const auto before = bucket_;
  for (int place = 0, requests = 1; place <= requests; ++place) {
    bucket_ = before->Clone();
    requests = 0;
    bucket_->SetHook([&](StoreRequest, std::string_view) {
      if (requests++ == place) {
        Rotate(2, 1).value();
      }
      return StoreFault::kNone;
    });
    static_cast<void>(Rotate(1, 2));
    bucket_->SetHook(nullptr);
    ASSERT_TRUE(Rotate(1, 2)) << place;
    EXPECT_TRUE(!GetAll(*Open(1), "a") && GetAll(*Open(2), "a")) << place;
  }
}

TEST_F(Encryption, DoesNotReviveAKeyThatIsRevokedDuringAProof) {
  PutBytes(*store_, "a", "text").value();
  bool has_run = false;
  bucket_->SetHook([&](StoreRequest request, std::string_view) {
    if (request == kGet && !std::exchange(has_run, true)) {
      Rotate(1, 2).value();
    }
    return StoreFault::kNone;
  });
  EXPECT_TRUE(FailsWith(Prove(*store_), kInvalidArgument, "wrong key"));
  EXPECT_EQ(FailureOf(GetAll(*Open(1), "a")), kInvalidArgument);
}

TEST_F(Encryption, RotationUnitesWritersThatStartedAtOnceWithDifferentKeys) {
  bool has_run = false;
  bucket_->SetHook([&](StoreRequest request, std::string_view) {
    if (request == kPut && !std::exchange(has_run, true)) {
      PutBytes(*Open(2), "b", "b").value();
    }
    return StoreFault::kNone;
  });
  PutBytes(*store_, "a", "a").value();
  EXPECT_TRUE(FailsWith(Prove(*store_), kInvalidArgument, "rotate-key"));
  Rotate(2, 1).value();
  Prove(*store_).value();
  EXPECT_EQ(GetAll(*Open(), "a").value() + GetAll(*Open(), "b").value(), "ab");
}

TEST_F(Encryption, RefusesARotationThatWouldLoseAKey) {
  EXPECT_EQ(FailureOf(Rotate(1, 2)), kNotFound);
  Prove(*store_).value();
  const std::vector<std::string> names = KeyNames();
  EXPECT_TRUE(FailsWith(Rotate(1, 1), kInvalidArgument, "the same"));
  EXPECT_TRUE(FailsWith(Rotate(2, 3), kInvalidArgument, "wrong key"));
  for (const std::string& name : names) {
    bucket_->Damage(name, 50);
  }
  EXPECT_TRUE(FailsWith(Rotate(1, 2), kCorruption, "no copy is intact"));
  EXPECT_EQ(KeyNames(), names);
}

}  // namespace firn::encryption::store_test

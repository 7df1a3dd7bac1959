// SPDX-License-Identifier: Apache-2.0
#include "archive/stores/testing/faulty_object_store.h"

#include <gtest/gtest.h>

#include "archive/stores/objects.h"

namespace firn::faulty_object_store_test {

TEST(FaultyObjectStore, AppliesALostRequestAtOnceAndADelayedOneLater) {
  FaultyObjectStore store;
  store.SetFaultRates({.fail = 100});
  EXPECT_FALSE(PutBytes(store, "failed", "1"));
  store.SetFaultRates({.lose_answer = 100});
  EXPECT_FALSE(PutBytes(store, "lost", "12"));
  store.SetFaultRates({.delay = 100});
  EXPECT_FALSE(PutBytes(store, "late", "1234"));
  EXPECT_EQ(store.stored_bytes(), 2);
  EXPECT_EQ(store.faults_hit(), 3);

  const auto clone = store.Clone();
  clone->ApplyDelayed();
  EXPECT_EQ(clone->stored_bytes(), 6);
  EXPECT_EQ(store.stored_bytes(), 2);
  store.SetFaultRates({});
  for (int request = 0; request < 200; ++request) {
    ListAll(store, "").value();
  }
  EXPECT_EQ(store.stored_bytes(), 6);
}

TEST(FaultyObjectStore, MisbehavesOnRequestAndCounts) {
  FaultyObjectStore store;
  PutBytes(store, "a", "000").value();
  store.SetIgnoresConditions(true);
  PutBytes(store, "a", "222", ObjectStore::Overwrite::kNo).value();
  const auto clone = store.Clone();
  store.Damage("a", 4);
  store.Truncate("a", 2);
  EXPECT_EQ(GetAll(store, "a").value(), "23");
  EXPECT_EQ(GetAll(*clone, "a").value(), "222");
  store.Drop("a");
  EXPECT_EQ(GetAll(store, "a").error().code, ErrorCode::kNotFound);
  store.SetUnreachable(true);
  EXPECT_EQ(GetAll(store, "a").error().code, ErrorCode::kIo);
  EXPECT_EQ(store.counts(StoreRequest::kPut).bytes, 6);
  EXPECT_EQ(store.counts(StoreRequest::kGet).requests, 3);
  EXPECT_EQ(store.counts(StoreRequest::kGet).bytes, 2);
}

TEST(FaultyObjectStore, ThrottlesAndDeniesOnlyTheChosenRequests) {
  FaultyObjectStore store;
  store.Throttle(StoreRequest::kPut, 1, "log/");
  store.Deny(StoreRequest::kDelete);
  EXPECT_TRUE(PutBytes(store, "a/table", "1"));
  EXPECT_EQ(PutBytes(store, "a/log/1", "12").error().code, ErrorCode::kIo);
  EXPECT_EQ(store.Delete("a/table").error().code, ErrorCode::kInvalidArgument);
  EXPECT_EQ(store.stored_bytes(), 1);
  store.DenyUnconditionalPuts();
  EXPECT_EQ(PutBytes(store, "a/log/1", "12").error().code, ErrorCode::kInvalidArgument);
  EXPECT_TRUE(PutBytes(store, "a/log/1", "12", ObjectStore::Overwrite::kNo));
  store.ClearFaults();
  EXPECT_TRUE(store.Delete("a/table"));
  EXPECT_TRUE(PutBytes(store, "a/log/1", "123"));
}

TEST(FaultyObjectStore, BringsBackWhatNoRequestHasChanged) {
  FaultyObjectStore store;
  for (const char* name : {"damaged", "deleted", "replaced"}) {
    PutBytes(store, name, "old").value();
  }
  store.Damage("damaged", 0);
  store.DropAll();
  EXPECT_EQ(store.stored_bytes(), 0);
  store.Delete("deleted").value();
  PutBytes(store, "replaced", "new").value();
  EXPECT_EQ(store.Harmed().size(), 1U);
  store.BringBack();
  EXPECT_EQ(GetAll(store, "damaged").value(), "old");
  EXPECT_EQ(GetAll(store, "replaced").value(), "new");
  EXPECT_FALSE(GetAll(store, "deleted"));
}

}  // namespace firn::faulty_object_store_test

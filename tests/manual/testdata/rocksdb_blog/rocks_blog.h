// SPDX-License-Identifier: Apache-2.0
//
// The column families of the blog that docs/library/from-rocksdb.md migrates.
#pragma once

#include <rocksdb/db.h>
#include <rocksdb/merge_operator.h>

#include <cstdlib>
#include <iostream>

using rocksdb::Slice;

inline void Check(const rocksdb::Status& status) {
  if (!status.ok()) {
    std::cerr << status.ToString() << "\n";
    std::exit(1);
  }
}

struct Join : rocksdb::AssociativeMergeOperator {
  const char* Name() const override { return "Join"; }
  bool Merge(const Slice&, const Slice* value, const Slice& operand, std::string* result,
             rocksdb::Logger*) const override {
    *result = (value ? value->ToString() + "," : "") + operand.ToString();
    return true;
  }
};

struct Sum : rocksdb::AssociativeMergeOperator {
  const char* Name() const override { return "Sum"; }
  bool Merge(const Slice&, const Slice* value, const Slice& operand, std::string* result,
             rocksdb::Logger*) const override {
    *result = std::to_string((value ? std::stoll(value->ToString()) : 0) +
                             std::stoll(operand.ToString()));
    return true;
  }
};

struct RocksBlog {
  RocksBlog(const std::string& path, bool create) {
    rocksdb::DBOptions options;
    options.create_if_missing = options.create_missing_column_families = create;
    rocksdb::ColumnFamilyOptions tags, views;
    tags.merge_operator = std::make_shared<Join>();
    views.merge_operator = std::make_shared<Sum>();
    Check(rocksdb::DB::Open(options, path, {{"default", {}}, {"tags", tags}, {"views", views}},
                            &families, &db));
  }
  ~RocksBlog() {
    for (auto* family : families) Check(db->DestroyColumnFamilyHandle(family));
    delete db;
  }
  rocksdb::DB* db = nullptr;
  std::vector<rocksdb::ColumnFamilyHandle*> families;
};

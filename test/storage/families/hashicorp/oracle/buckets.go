package main

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"hash"
	"math/rand"

	bolt "go.etcd.io/bbolt"
)

// create writes a file with depth buckets, each inside the one before.
func create(path string, pageSize, depth int) error {
	db, err := bolt.Open(path, 0o600, &bolt.Options{PageSize: pageSize, NoSync: true})
	if err != nil {
		return err
	}
	defer db.Close()
	return db.Update(func(tx *bolt.Tx) error {
		bucket, err := tx.CreateBucket([]byte("chain"))
		for i := 1; i < depth && err == nil; i++ {
			bucket, err = bucket.CreateBucket([]byte("chain"))
		}
		return err
	})
}

// fillBuckets writes a bbolt file as Vault does, without a list of free pages. Of count values of
// up to size bytes, every keep-th stays. It also has buckets of every kind, with sequences.
func fillBuckets(path string, count, size, keep int) error {
	db, err := bolt.Open(path, 0o600, asVault)
	if err != nil {
		return err
	}
	defer db.Close()
	random := rand.New(rand.NewSource(1))
	noise := make([]byte, 2*size)
	random.Read(noise)
	each := func(change func(data *bolt.Bucket, key []byte, i int) error) (err error) {
		for from := 0; from < count && err == nil; from += 5000 {
			err = db.Update(func(tx *bolt.Tx) error {
				data, err := tx.CreateBucketIfNotExists([]byte("data"))
				for i := from; i < min(count, from+5000) && err == nil; i++ {
					err = change(data, fmt.Appendf(nil, "logical/\xff%09d", i), i)
				}
				return err
			})
		}
		return err
	}
	return errors.Join(
		each(func(data *bolt.Bucket, key []byte, _ int) error {
			return data.Put(key, noise[random.Intn(size):][:random.Intn(size)])
		}),
		each(func(data *bolt.Bucket, key []byte, i int) error {
			if i%keep == 0 {
				return nil
			}
			return data.Delete(key)
		}),
		db.Update(func(tx *bolt.Tx) error { return nest(tx.Bucket([]byte("data")), 3) }),
	)
}

// nest adds an empty, an inline and a large bucket, and goes on in the last.
func nest(parent *bolt.Bucket, depth int) (err error) {
	var bucket *bolt.Bucket
	for _, keys := range []int{0, 2, 300} {
		if bucket, err = parent.CreateBucket(fmt.Appendf(nil, "nested-%d", keys)); err != nil {
			return err
		}
		err = bucket.SetSequence(1<<63 + uint64(keys))
		for i := 0; i < keys && err == nil; i++ {
			err = bucket.Put(fmt.Append(nil, i), make([]byte, i%40))
		}
	}
	if err != nil || depth == 1 {
		return err
	}
	return nest(bucket, depth-1)
}

// digestBuckets prints the digest of a proof, with each value looked up by its key. It then changes
// every bucket, and runs bbolt's own check before and after.
func digestBuckets(path string) error {
	db, err := bolt.Open(path, 0o600, nil)
	if err != nil {
		return err
	}
	defer db.Close()
	sum := sha256.New()
	check := func(tx *bolt.Tx) error { return <-tx.Check() }
	err = errors.Join(
		db.View(check),
		db.Update(func(tx *bolt.Tx) error { return addBucket(sum, tx.Cursor().Bucket()) }),
		db.View(check),
	)
	fmt.Printf("%x", sum.Sum(nil))
	return err
}

// readBuckets prints the same digest, but neither checks nor changes the file.
func readBuckets(path string) error {
	db, err := bolt.Open(path, 0o600, &bolt.Options{ReadOnly: true})
	if err != nil {
		return err
	}
	defer db.Close()
	sum := sha256.New()
	err = db.View(func(tx *bolt.Tx) error { return addBucket(sum, tx.Cursor().Bucket()) })
	fmt.Printf("%x", sum.Sum(nil))
	return err
}

func addBucket(sum hash.Hash, bucket *bolt.Bucket) error {
	defer sum.Write([]byte("."))
	return bucket.ForEach(func(key, _ []byte) error {
		inner := bucket.Bucket(key)
		if inner == nil {
			value := bucket.Get(key)
			_, err := fmt.Fprintf(sum, "k%d,%d:%s%s", len(key), len(value), key, value)
			return err
		}
		fmt.Fprintf(sum, "b%d,8:%s%s", len(key), key, binary.LittleEndian.AppendUint64(nil, inner.Sequence()))
		if !inner.Writable() {
			return addBucket(sum, inner)
		}
		return errors.Join(addBucket(sum, inner), inner.Put([]byte("added"), []byte("later")))
	})
}

// writeAndCheck opens a file as a server does, changes every bucket, and runs bbolt's own check.
func writeAndCheck(path string) error {
	db, err := bolt.Open(path, 0o600, nil)
	if err != nil {
		return err
	}
	defer db.Close()
	return errors.Join(
		db.Update(func(tx *bolt.Tx) error { return addBucket(sha256.New(), tx.Cursor().Bucket()) }),
		db.View(func(tx *bolt.Tx) error { return <-tx.Check() }),
	)
}

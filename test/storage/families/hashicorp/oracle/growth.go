package main

import (
	"errors"
	"fmt"
	"math"
	"math/rand"

	bolt "go.etcd.io/bbolt"
)

var asVault = &bolt.Options{NoFreelistSync: true, NoSync: true, FreelistType: bolt.FreelistMapType}

// scatter adds count values of up to size bytes at random keys, which depend on count.
func scatter(path string, count, size int) error {
	db, err := bolt.Open(path, 0o600, asVault)
	if err != nil {
		return err
	}
	random := rand.New(rand.NewSource(int64(count)))
	for left := count; left > 0 && err == nil; left -= 10 {
		err = db.Update(func(tx *bolt.Tx) error {
			data, err := tx.CreateBucketIfNotExists([]byte("data"))
			for i := 0; i < min(left, 10) && err == nil; i++ {
				key := fmt.Appendf(nil, "logical/%016x", random.Uint64())
				err = data.Put(key, make([]byte, random.Intn(size)))
			}
			return err
		})
	}
	return errors.Join(err, db.Close())
}

func compact(from, to string, options *bolt.Options, transactionBytes int64) error {
	source, err := bolt.Open(from, 0o600, &bolt.Options{ReadOnly: true})
	if err != nil {
		return err
	}
	defer source.Close()
	target, err := bolt.Open(to, 0o600, options)
	if err != nil {
		return err
	}
	return errors.Join(bolt.Compact(target, source, transactionBytes), target.Close())
}

// expire deletes this share of the keys that scatter has added, from the lowest on. The leaves that
// remain are spread over the whole file.
func expire(path string, percent int) error {
	db, err := bolt.Open(path, 0o600, asVault)
	if err != nil {
		return err
	}
	for done := 1; done <= percent && err == nil; done++ {
		end := fmt.Sprintf("logical/%016x", math.MaxUint64/100*uint64(done))
		err = db.Update(func(tx *bolt.Tx) (err error) {
			data := tx.Bucket([]byte("data"))
			var keys [][]byte
			cursor := data.Cursor()
			for key, _ := cursor.First(); key != nil && string(key) < end; key, _ = cursor.Next() {
				keys = append(keys, key)
			}
			for _, key := range keys {
				err = errors.Join(err, data.Delete(key))
			}
			return err
		})
	}
	return errors.Join(err, db.Close())
}

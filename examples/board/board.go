package main

import (
	"slices"
	"sync"
	"time"
)

const maxComments = 100

// board is the data that a real app has in its database.
type board struct {
	Comments []comment // the newest comment is first
	Cheers   int
	Export   export
	lastID   int
}

type comment struct {
	ID           int
	Author, Text string
	Time         time.Time
}

// export is a slow job. The zero value means that no export was started, or that it was cancelled.
type export struct {
	ID      int
	Author  string
	Percent int
}

// IsRunning reports whether the export has started, and has not ended yet.
func (e export) IsRunning() bool { return e.ID != 0 && e.Percent < 100 }

// database keeps the board in memory. Several goroutines may use it concurrently.
type database struct {
	mu    sync.Mutex
	board board
}

func (db *database) read() board {
	db.mu.Lock()
	defer db.mu.Unlock()

	b := db.board
	b.Comments = slices.Clone(b.Comments)
	return b
}

func (db *database) addComment(author, text string) (id int) {
	db.mu.Lock()
	defer db.mu.Unlock()

	b := &db.board
	b.lastID++
	b.Comments = slices.Insert(b.Comments, 0, comment{b.lastID, author, text, time.Now()})
	b.Comments = b.Comments[:min(len(b.Comments), maxComments)]
	return b.lastID
}

// deleteComment deletes a comment if the user is its author, and reports whether it did.
func (db *database) deleteComment(user string, id int) bool {
	db.mu.Lock()
	defer db.mu.Unlock()

	count := len(db.board.Comments)
	db.board.Comments = slices.DeleteFunc(db.board.Comments, func(c comment) bool { return c.ID == id && c.Author == user })
	return len(db.board.Comments) < count
}

func (db *database) cheer() {
	db.mu.Lock()
	defer db.mu.Unlock()
	db.board.Cheers++
}

// startExport returns the ID of a new export, or false if an export is already running.
func (db *database) startExport(author string) (id int, ok bool) {
	db.mu.Lock()
	defer db.mu.Unlock()

	b := &db.board
	if b.Export.IsRunning() {
		return 0, false
	}
	b.lastID++
	b.Export = export{ID: b.lastID, Author: author}
	return b.lastID, true
}

// advanceExport saves and returns the next state of an export, or false if it was cancelled.
func (db *database) advanceExport(id int) (export, bool) {
	db.mu.Lock()
	defer db.mu.Unlock()

	if db.board.Export.ID != id {
		return export{}, false
	}
	db.board.Export.Percent++
	return db.board.Export, true
}

// cancelExport cancels an export if it is still running, and the user is its author. The user's page
// may be out of date, so the export may have ended, or another one may have begun.
func (db *database) cancelExport(user string, id int) {
	db.mu.Lock()
	defer db.mu.Unlock()

	if e := db.board.Export; e.ID == id && e.IsRunning() && e.Author == user {
		db.board.Export = export{}
	}
}

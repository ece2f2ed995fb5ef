package main

import (
	"archive/tar"
	"archive/zip"
	"compress/gzip"
	"io"
	"os"
	"path/filepath"
)

// writeArchive writes an archive with the binary and its accompanying files. It is a tar.gz for
// Linux, and a zip for other systems, which can open that format without extra tools.
func (r *release) writeArchive(t target, binary string) error {
	files, err := r.sharedFiles()
	if err != nil {
		return err
	}
	files = append(files, filepath.Join(r.source, "LICENSE"))
	write, extension := writeZip, ".zip"
	if t.os == "linux" {
		write, extension = writeTar, ".tar.gz"
		files = append(files, filepath.Join(r.source, "packaging", "gopush.service"))
	}
	licences, err := r.collectLicences(t)
	if err != nil {
		return err
	}
	notices := filepath.Join(r.temp, "THIRD-PARTY-LICENSES")
	if err := writeFile(notices, licences, 0o644); err != nil {
		return err
	}
	if err := os.MkdirAll(r.out, 0o755); err != nil {
		return err
	}
	name := "gopush-" + r.version + "-" + t.os + "-" + t.arch
	f, err := os.Create(filepath.Join(r.out, name+extension))
	if err != nil {
		return err
	}
	defer f.Close()
	if err := write(r, f, name, append(files, notices, binary)); err != nil {
		return err
	}
	return f.Close()
}

// modeOf returns the mode that a file has in an archive, whatever the umask was.
func modeOf(path string) int64 {
	if info, err := os.Stat(path); err == nil && info.Mode()&0o100 != 0 {
		return 0o755
	}
	return 0o644
}

func writeTar(r *release, w io.Writer, folder string, files []string) error {
	compressed, err := gzip.NewWriterLevel(w, gzip.BestCompression)
	if err != nil {
		return err
	}
	archive := tar.NewWriter(compressed)
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			return err
		}
		err = archive.WriteHeader(&tar.Header{
			Name: folder + "/" + filepath.Base(file), Size: int64(len(text)), Mode: modeOf(file), ModTime: r.commitTime, Format: tar.FormatUSTAR,
		})
		if err != nil {
			return err
		}
		if _, err := archive.Write(text); err != nil {
			return err
		}
	}
	if err := archive.Close(); err != nil {
		return err
	}
	return compressed.Close()
}

func writeZip(r *release, w io.Writer, folder string, files []string) error {
	archive := zip.NewWriter(w)
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			return err
		}
		header := &zip.FileHeader{Name: folder + "/" + filepath.Base(file), Method: zip.Deflate, Modified: r.commitTime}
		header.SetMode(os.FileMode(modeOf(file)))
		entry, err := archive.CreateHeader(header)
		if err != nil {
			return err
		}
		if _, err := entry.Write(text); err != nil {
			return err
		}
	}
	return archive.Close()
}

//go:build ignore

// Mint prints a user's token: LIKEWISE_JWT_SECRET=... go run mint.go alice
package main

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"log"
	"os"
	"time"
)

// mintToken returns a JWT that lets one user call Likewise for 15 minutes.
func mintToken(user, secret string) string {
	encode := base64.RawURLEncoding.EncodeToString
	expiry := time.Now().Add(15 * time.Minute).Unix()
	claims, _ := json.Marshal(map[string]any{"sub": user, "exp": expiry}) // strings and integers cannot fail
	payload := encode([]byte(`{"alg":"HS256","typ":"JWT"}`)) + "." + encode(claims)
	mac := hmac.New(sha256.New, []byte(secret))
	mac.Write([]byte(payload))
	return payload + "." + encode(mac.Sum(nil))
}

func main() {
	secret := os.Getenv("LIKEWISE_JWT_SECRET")
	if len(os.Args) != 2 || secret == "" {
		log.Fatal("usage: LIKEWISE_JWT_SECRET=... go run mint.go USER")
	}
	fmt.Println(mintToken(os.Args[1], secret))
}

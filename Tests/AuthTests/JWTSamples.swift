/// Keys and JWTs generated with Python's `cryptography` package.
enum JWTSamples {
    /// The public keys, and a secret one that must not be used.
    static let keys = #"""
        {"keys": [
        {"kty": "RSA", "kid": "rsa", "use": "sig", "n": "uX1ic6G-uo4Ci-E3ZDVR9CKa9E_p0y9MoXLZq0OnZ-VqPs6pFwp4pz3Q\#
        6Ohh8mQX5ZtLKJ8gyPGsKSub7kSjOL82CUXKjPn3Kk68R24_6Q9cPtY3ZiWTMN8prYV3Y_cTUdDls0D5V70LE2lbQjJjFCtOMjqWNNnGQ\#
        VPKycP4dxomfpDiNSF_tjYsSizWFZcRgqqFJLDWP8ZCFH-XVee7JbDvE1z9FG_dEFULUmwHC3avNcBxE0-e4Ae9ujn6JU13GGNVvPbEBA\#
        _kbzXXSPy0tbdTllVdmZ1ZVPl8Q7YlysEjMRaSwrMe6I1rT6PQHkxG7kYXfcJSipJ8lss0QqIaXw", "e": "AQAB"},
        {"kty": "EC", "kid": "P-256", "alg": "ES256", "crv": "P-256", "x": "E0DkBGwR-R9u7TXQNWoSlCmmF30wjrEYk95TX\#
        JgvcTw", "y": "h0hhB34KnFsqdRpVrTZhGHd9Fb8bvjV0b3BotSrHOgU"},
        {"kty": "EC", "kid": "P-384", "alg": "ES384", "crv": "P-384", "x": "cQ6KHSu1UFSm7l5CwCzpch8vauLpjinkpegaO\#
        tjODeCnVubNDYqw6J315jpot8zv", "y": "-owQuRKoTDUOznCYSxTlN55AtFzFuC3LIJh5nLNyX2Wp3H7i0AIh7dUwVMwlotIb"},
        {"kty": "EC", "kid": "P-521", "alg": "ES512", "crv": "P-521", "x": "AdEdRFVK-c41RTioZNuGSQTtP7VN3y0ZgxrVM\#
        8AaHY3V6ODkIqU64Zo5oQqzl30xYtixIJ5QG3uDJnbc-EbC1wOT", "y": "APIXyb3geQbjwFZ3lWvLFQkcjpfv4GuQxa5_fMqvCACLN\#
        a-V3OjKDurk0yHq0Of96bijDT7xe_Vps6-Yt1_H01GA"},
        {"kty": "OKP", "kid": "ed", "crv": "Ed25519", "x": "z-JLauNNO9M8MqmXfndC75ycL06eMOqAzWBbCuZUwCg"},
        {"kty": "oct", "kid": "secret", "k": "c2VjcmV0"}
        ]}
        """#

    /// One token per algorithm, for subject alice and audiences `api` and `web`, valid from Unix time 1000 to the year
    /// 2100.
    static let tokens: [(algorithm: String, text: String)] = [
        (
            "RS256",
            """
            eyJhbGciOiJSUzI1NiIsImtpZCI6InJzYSIsInR5cCI6IkpXVCJ9.eyJpc3MiOiJodHRwczovL2xvZ2luLmV4YW1wbGUuY29tIiw\
            iYXVkIjpbImFwaSIsIndlYiJdLCJzdWIiOiJhbGljZSIsImV4cCI6NDEwMjQ0NDgwMCwibmJmIjoxMDAwLCJyZWFsbV9hY2Nlc3M\
            iOnsicm9sZXMiOlsiYWRtaW4iLCJzdGFmZiJdfX0.tHb62Q_akZ8viBuzjLmjKsBQ5zaCq4Z3jbN6_EKgH7kR2l3jm8FRitd9n02\
            -GUHX8hz0MqNwUwd5Lhvxr5bmrCxzHbVc4JdGuvVmA0opPHAvAKsMpqPBOls0A8LJnpTVCDo2NnnmCByAure66TPEOjb5SLq6nJ8\
            T66ISGYLuy2MAg0yXMnMEFZwZiNM2kjGdf51Pm3C7UOGuQ7lYZrsH3nCY2xCK-jY16oJd8142ewHPP_N2t_xffy0zh1Q6IOpDPc6\
            MRV1WTjf943ZD4YSJaWTj5C5avral74sU2bp4cHzxZT3ZHKSOHB-eJAyhDbU5yOtfKl1NQNy2WUj-AjfsUw
            """
        ),
        (
            "PS256",
            """
            eyJhbGciOiJQUzI1NiIsImtpZCI6InJzYSIsInR5cCI6IkpXVCJ9.eyJpc3MiOiJodHRwczovL2xvZ2luLmV4YW1wbGUuY29tIiw\
            iYXVkIjpbImFwaSIsIndlYiJdLCJzdWIiOiJhbGljZSIsImV4cCI6NDEwMjQ0NDgwMCwibmJmIjoxMDAwLCJyZWFsbV9hY2Nlc3M\
            iOnsicm9sZXMiOlsiYWRtaW4iLCJzdGFmZiJdfX0.J-RD3JE_p5_bdifcgjAU4GHzsKkX0Q7dTFjBWN8pnGygLYx7PZ7OlbpSNyz\
            6zAHPPh740PImNOSEKOOAcNfBqG5bSkQ114Us0De-t3lk8Zlf9I9g20mLKZ1ZdkNA2ZpegBDa7mtgh7orYkg5x8pcifZGS5XcXwV\
            I8RVaNm-k3vaihVKMS-thNTH_vMiql2w1wfoJ1sWQg5PiLVQs3dAis7XlMdlc5K8uCd8ACo1ZE6JLDRV5UpMfDO_SyDHbjBAKNw8\
            aU0AS_s_Vx7oU32JHj4v2XCPG0bnwYo3t8wyOu6YHgX7afn5rDhQaHVKu_HxjnhgrLlHiRqsAC2ErV9dd-g
            """
        ),
        (
            "RS384",
            """
            eyJhbGciOiJSUzM4NCIsImtpZCI6InJzYSIsInR5cCI6IkpXVCJ9.eyJpc3MiOiJodHRwczovL2xvZ2luLmV4YW1wbGUuY29tIiw\
            iYXVkIjpbImFwaSIsIndlYiJdLCJzdWIiOiJhbGljZSIsImV4cCI6NDEwMjQ0NDgwMCwibmJmIjoxMDAwLCJyZWFsbV9hY2Nlc3M\
            iOnsicm9sZXMiOlsiYWRtaW4iLCJzdGFmZiJdfX0.sQfiIbO2dnQ1o-D-icy62KAsbhSe_esU-e2qZFlsLFTMDCbQkw4hfzeRd8M\
            EXMT2s7-pGat_T9PLuWnXqnU-bBIgcjp9lbMgNx6UGEkcGn6rZ7Fu4zda4aRaI7lVnYIemgKl2enHsCFcXAYCYxogzCP09kNUT1G\
            njPqVK3sFn6E3g3vWGicvduI1asulvJUtuDHyBnoHsJhrtd046drtp7yHDnBTHR0cbIIlWo9CFLxx0qS2GyCcEwQPTNdBcsQf9Rg\
            nRHGb--6z1TANCTojhj8bJsUWNse-GT6ZLoSrguVBphY4znFG2hzBde8Hs0o6PvI2MKbkj_LoGZA49knTuA
            """
        ),
        (
            "PS384",
            """
            eyJhbGciOiJQUzM4NCIsImtpZCI6InJzYSIsInR5cCI6IkpXVCJ9.eyJpc3MiOiJodHRwczovL2xvZ2luLmV4YW1wbGUuY29tIiw\
            iYXVkIjpbImFwaSIsIndlYiJdLCJzdWIiOiJhbGljZSIsImV4cCI6NDEwMjQ0NDgwMCwibmJmIjoxMDAwLCJyZWFsbV9hY2Nlc3M\
            iOnsicm9sZXMiOlsiYWRtaW4iLCJzdGFmZiJdfX0.RInqa06BJQ1y53DITuux1hbNMFJti94bvN2IiHtSyITTbDGiGq6vGdis1pn\
            rK8RKiyjwKJwgj-Mv2t3TaP2AtZd8a6iMcWMD3k6GGuuWEAZB0AYQ37j4MF0GQidsQgvg_VkN-P9vyRLBYutHzQddBXqXVbVlWbR\
            sypozmhjdMT3bUTwY6UCAwXE9WZ8cR_cv0BPjfX__c4Up0ZZa3pdjQN0W8fVxZECohsFXsbqzxkepksCpD-di2mcXnzmfklEAUeL\
            FgiMqurX2WEnAckD_5ebWCU5TWi0ahqerMAV0jE5RhthAZZgE8ARYc1-kRbW7LfA1jivAQjHh_JyHi9-vBw
            """
        ),
        (
            "RS512",
            """
            eyJhbGciOiJSUzUxMiIsImtpZCI6InJzYSIsInR5cCI6IkpXVCJ9.eyJpc3MiOiJodHRwczovL2xvZ2luLmV4YW1wbGUuY29tIiw\
            iYXVkIjpbImFwaSIsIndlYiJdLCJzdWIiOiJhbGljZSIsImV4cCI6NDEwMjQ0NDgwMCwibmJmIjoxMDAwLCJyZWFsbV9hY2Nlc3M\
            iOnsicm9sZXMiOlsiYWRtaW4iLCJzdGFmZiJdfX0.Uq7UaUc3cnt6KcX3wknmOO7O7QOh95App4cx43mmTJnrgEe_T5HTUAu7RkF\
            zmMbPVjoWojYiQvvChDKuq0bNrHAzd5g01mlSP4GYgiHd2aMjvt9jXdUbis-1DaTbpzgnRG14JwYPyNByrJY6VAJXm0yo_wCUiif\
            38H1tsQ3W0AWkB28GVn0jBM96jDkrMmnuOMd25N4_gqjG7W3bqYZHAAwmm8sHRPUQBdnrHxNlv0udVs6hn7Ymyh4Gv1O103XGiDt\
            ZFRsxK-H1TRNk_vBcCc4J8pY87H8koEOcdIjtscc-6J8Gcgr93WcBjMwS88IQ0XI4zEZm6jJRyQHZzQd5Kw
            """
        ),
        (
            "PS512",
            """
            eyJhbGciOiJQUzUxMiIsImtpZCI6InJzYSIsInR5cCI6IkpXVCJ9.eyJpc3MiOiJodHRwczovL2xvZ2luLmV4YW1wbGUuY29tIiw\
            iYXVkIjpbImFwaSIsIndlYiJdLCJzdWIiOiJhbGljZSIsImV4cCI6NDEwMjQ0NDgwMCwibmJmIjoxMDAwLCJyZWFsbV9hY2Nlc3M\
            iOnsicm9sZXMiOlsiYWRtaW4iLCJzdGFmZiJdfX0.tPKOSee0JdnbS3zYmWCc4BEl4d94c8kb9vHfmgtyObOTWdfAIlaCyHYTKtw\
            hhZ30JYTXYV6u6XybhUnU3xthX-8cU-9FvSX4OAB_3KHpRsonblQulhYJwGGIIEOynIwH27h0pjFMyNo10TH7aIrlSwbeesVaIHc\
            xlzDvgOVPtPyFTCKifxhvaKOsxr3me4oTrtyKMhMIxkcAcgukiQXfI-pfbZQ2IlVWWExI-VlRHs7miVfDzeFbTsLsD5fME_GXqTR\
            GXtapkNCn2f4lIhZ53Jj-qX5tIlOqr1KiRs_gcZaH9zILYH1Y-bFXpYqU4uCulKw2ruTvxzIDlM4-LMyEaQ
            """
        ),
        (
            "ES256",
            """
            eyJhbGciOiJFUzI1NiIsImtpZCI6IlAtMjU2IiwidHlwIjoiSldUIn0.eyJpc3MiOiJodHRwczovL2xvZ2luLmV4YW1wbGUuY29t\
            IiwiYXVkIjpbImFwaSIsIndlYiJdLCJzdWIiOiJhbGljZSIsImV4cCI6NDEwMjQ0NDgwMCwibmJmIjoxMDAwLCJyZWFsbV9hY2Nl\
            c3MiOnsicm9sZXMiOlsiYWRtaW4iLCJzdGFmZiJdfX0.Y8RmAPFMGNWoBpz2Zy1L7YDPCwtNjNMIuoWNw3cSWl45ZFDC83g0Ocvx\
            Sw3XSRF_qj48PAgtamkxQB3GcvHqQA
            """
        ),
        (
            "ES384",
            """
            eyJhbGciOiJFUzM4NCIsImtpZCI6IlAtMzg0IiwidHlwIjoiSldUIn0.eyJpc3MiOiJodHRwczovL2xvZ2luLmV4YW1wbGUuY29t\
            IiwiYXVkIjpbImFwaSIsIndlYiJdLCJzdWIiOiJhbGljZSIsImV4cCI6NDEwMjQ0NDgwMCwibmJmIjoxMDAwLCJyZWFsbV9hY2Nl\
            c3MiOnsicm9sZXMiOlsiYWRtaW4iLCJzdGFmZiJdfX0.Xfj5VYt6bllBJGnP1qcttZBWNb-8g0AIJOrZi4o67TzJm6dwj_KKfg4X\
            DrK5a8ZWtLjfoeVxo8eS4OBTPIruwWXbpULuUicBFyW3b1gXZ1emv8U6ESD_0UUevFb7AKP2
            """
        ),
        (
            "ES512",
            """
            eyJhbGciOiJFUzUxMiIsImtpZCI6IlAtNTIxIiwidHlwIjoiSldUIn0.eyJpc3MiOiJodHRwczovL2xvZ2luLmV4YW1wbGUuY29t\
            IiwiYXVkIjpbImFwaSIsIndlYiJdLCJzdWIiOiJhbGljZSIsImV4cCI6NDEwMjQ0NDgwMCwibmJmIjoxMDAwLCJyZWFsbV9hY2Nl\
            c3MiOnsicm9sZXMiOlsiYWRtaW4iLCJzdGFmZiJdfX0.ACBXKqxlcBw3Y7rvhltKsewxEu1_b88UkDC1Ifi6JGuv6-fYI-WqrF33\
            77-P0Coqvdu8IEl7jMzJ6dVmxjeHtBoyAEPvmD9tMnrhEI2mtS2JjFoy5yyzik3wreRh4UiKX3iZsQJuthIKYIFib0ftqEclKcJn\
            njBcMU1glXu0GVAlZNc3
            """
        ),
        (
            "EdDSA",
            """
            eyJhbGciOiJFZERTQSIsImtpZCI6ImVkIiwidHlwIjoiSldUIn0.eyJpc3MiOiJodHRwczovL2xvZ2luLmV4YW1wbGUuY29tIiwi\
            YXVkIjpbImFwaSIsIndlYiJdLCJzdWIiOiJhbGljZSIsImV4cCI6NDEwMjQ0NDgwMCwibmJmIjoxMDAwLCJyZWFsbV9hY2Nlc3Mi\
            Onsicm9sZXMiOlsiYWRtaW4iLCJzdGFmZiJdfX0.4A0FcYUYSVOpmAGwQuM-vgaymKNJYpv658h6Zjr3BG8jz4QhLi2i1VclDYDG\
            26S4iX553i3sAJlozU9E0q8BBw
            """
        ),
    ]
}

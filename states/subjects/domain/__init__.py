"""The pair as one machine in an Active Directory."""
